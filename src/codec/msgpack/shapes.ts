/** All shapes, of values and of structs. */
export * from './shape.ts';
export * from './struct.ts';
