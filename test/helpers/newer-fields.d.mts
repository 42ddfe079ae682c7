export function withoutNewerFields(key: string, value: unknown): unknown;
