import { catalogNodes } from '../commands/catalog-nodes.ts';
import { catalogServices } from '../commands/catalog-services.ts';
import { processOf } from '../process-main.ts';

export const runProcess = processOf([catalogNodes, catalogServices]);
