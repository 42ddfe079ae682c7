import { describe, expect, it, vi } from 'vitest';
import { fieldsOf, StateFile } from '../../../../src/base/lib/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';

function open(files: MemoryFiles | undefined) {
  const { logger, lines } = recordingLogger();
  const decode = (document: unknown) => {
    const count = fieldsOf(document)?.['count'];
    if (count === null) throw new TypeError('the count is null');
    return typeof count === 'number' ? count : undefined;
  };
  return { file: new StateFile({ files, logger, path: 'count.json', consequence: 'starting at zero', decode }), lines };
}

describe('a state file', () => {
  it('is missing before the first write, which is no cause for a warning', async () => {
    const { file, lines } = open(new MemoryFiles());
    expect(await file.read()).toEqual({ status: 'missing' });
    expect(lines).toEqual([]);
  });

  it('is missing and accepts writes without a data directory', async () => {
    const { file } = open(undefined);
    expect(await file.tryWrite(() => ({ count: 1 }))).toBe(true);
    expect(await file.read()).toEqual({ status: 'missing' });
  });

  it('survives a power cut once the write has resolved', async () => {
    const files = new MemoryFiles();
    await open(files).file.write(() => ({ count: 1 }));
    files.cutPower();
    expect(await open(files).file.read()).toEqual({ status: 'loaded', value: 1 });
  });

  it.each(['', '{"count": 1', '\0\0\0\0', 'null', '[]', '{"count": null}', '{"token": s3cret}'])(
    'is damaged with the content %j, which is logged without the content and replaced by the next write',
    async (text) => {
      const files = new MemoryFiles();
      files.files.set('count.json', text);
      const { file, lines } = open(files);
      expect(await file.read()).toEqual({ status: 'damaged' });
      expect(lines).toEqual([
        expect.stringMatching(/^WARN cannot read count.json in the data directory; starting at zero/),
      ]);
      expect(lines[0]).not.toContain('s3cret');
      await file.write(() => ({ count: 2 }));
      expect(await open(files).file.read()).toEqual({ status: 'loaded', value: 2 });
    },
  );

  it('is damaged if the disk cannot read it', async () => {
    const files = new MemoryFiles();
    vi.spyOn(files, 'read').mockRejectedValue(new Error('EIO: i/o error, read'));
    const { file, lines } = open(files);
    expect(await file.read()).toEqual({ status: 'damaged' });
    expect(lines[0]).toContain('EIO');
  });

  it('keeps its old content on a full disk, and accepts the same content when space is free', async () => {
    const files = new MemoryFiles();
    const { file } = open(files);
    await file.write(() => ({ count: 1 }));
    files.isFull = true;
    await expect(file.write(() => ({ count: 2 }))).rejects.toThrow('ENOSPC');
    expect(await file.tryWrite(() => ({ count: 2 }))).toBe(false);
    expect((await open(files).file.read()).value).toBe(1);
    files.isFull = false;
    await file.write(() => ({ count: 2 }));
    expect((await open(files).file.read()).value).toBe(2);
  });

  it('writes the old content again after a write that failed late', async () => {
    const files = new MemoryFiles();
    const { file } = open(files);
    await file.write(() => ({ count: 1 }));
    vi.spyOn(files, 'write').mockImplementationOnce(async (path, text) => {
      files.files.set(path, text);
      throw new Error('EIO: i/o error, fsync');
    });
    await file.tryWrite(() => ({ count: 2 }));
    await file.write(() => ({ count: 1 }));
    expect((await open(files).file.read()).value).toBe(1);
  });

  it('does not write the content that it has read or written', async () => {
    const files = new MemoryFiles();
    const write = vi.spyOn(files, 'write');
    const first = open(files).file;
    await first.write(() => ({ count: 1 }));
    await first.write(() => ({ count: 1 }));
    const second = open(files).file;
    await second.read();
    await second.write(() => ({ count: 1 }));
    expect(write).toHaveBeenCalledTimes(1);
  });

  it('merges the changes during a write into one later write, for which their callers wait', async () => {
    const files = new MemoryFiles();
    const finish: (() => void)[] = [];
    const write = vi.spyOn(files, 'write').mockImplementation(() => new Promise((resolve) => finish.push(resolve)));
    const turn = () => new Promise(setImmediate);
    const { file } = open(files);
    const saved: number[] = [];
    for (const count of [1, 2, 3]) {
      void file.write(() => ({ count })).then(() => saved.push(count));
      await turn();
    }
    expect(write).toHaveBeenCalledTimes(1);
    finish[0]!();
    await turn();
    expect(saved).toEqual([1]);
    finish[1]!();
    await turn();
    expect(saved).toEqual([1, 2, 3]);
    expect(write.mock.calls.map(([, text]) => text)).toEqual(['{"count":1}\n', '{"count":3}\n']);
  });
});
