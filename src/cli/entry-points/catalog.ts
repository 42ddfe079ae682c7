import { catalogNodes } from '../commands/catalog-nodes.ts';
import { catalogServices } from '../commands/catalog-services.ts';
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([catalogNodes, catalogServices]);
