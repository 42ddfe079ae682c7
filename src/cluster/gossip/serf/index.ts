export { type MemberEvent, type QueryEvent, SerfError, type SerfEvent, type UserEventMessage } from './events.ts';
export { formatKeyringFile, type KeyResult, parseKeyringFile } from './key-rotation.ts';
export { createSerf, type Serf, type SerfOptions } from './serf.ts';
export { consulSettings, serfSettings } from './settings.ts';
export { decodeTags, encodeTags, type Tags } from './tags.ts';
export { FilterBudget } from './filter-budget.ts';
