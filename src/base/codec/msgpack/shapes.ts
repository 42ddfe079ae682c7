/** Re-exports all value and struct shapes. */
export * from './shape.ts';
export * from './struct.ts';
