import type { Disk, DiskFile } from '../../../base/interfaces/index.ts';

/** Opens an existing file for the duration of `use`. */
export async function withFile<T>(disk: Disk, path: string, use: (file: DiskFile) => Promise<T>): Promise<T> {
  const file = await disk.open(path, { create: false });
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}
