// Opens every page of the built-in manual.
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { browserSkipReason } from '../support.ts';
import { AclUi, expectAccessible } from './fixture.ts';

const files = globSync('**/*.md', { cwd: join(import.meta.dirname, '../../../docs') });
const pages = ['CHANGELOG', ...files.map((file) => file.replace(/\.md$/, ''))];

/** Returns the URLs of a page's headings and links, and its text without the code. */
const readPage = `(() => {
  const manual = document.querySelector('.manual').cloneNode(true);
  const all = (selector) => [...manual.querySelectorAll(selector)];
  const url = location.pathname.replace(/README$/, '');
  const targets = [url, ...all('[id]').map(({ id }) => url + id.replace('manual-', '#'))];
  const links = all('a:not([target])').map(({ pathname, hash }) => pathname + hash);
  for (const code of all('code, pre')) code.replaceWith('code');
  return { targets, links, prose: manual.textContent };
})()`;

describe.skipIf(browserSkipReason() !== undefined)('the built-in manual', { timeout: 180_000 }, () => {
  const ui = new AclUi();

  test('no page shows Markdown as text, and every link leads to a page or a heading', async () => {
    const page = await ui.open('setting', '');
    const [targets, links] = [new Set<string>(), new Set<string>()];
    for (const name of pages) {
      await ui.visit(page, `dc1/manual/${name}`);
      await page.locator('.manual h1').waitFor();
      const found = await page.evaluate<{ targets: string[]; links: string[]; prose: string }>(readPage);
      expect(found.prose.match(/.*(?:\*\w[^*\n]*\*|`|\]\(|<!--|<br>|&#?\w+;|\| ---).*/g), name).toBeNull();
      for (const target of found.targets) targets.add(target);
      for (const link of found.links) links.add(link);
    }
    expect(links.size).toBeGreaterThan(pages.length);
    expect([...links].filter((link) => !targets.has(link))).toEqual([]);
  });

  test('an image appears, and a heading below it is scrolled into view', async () => {
    const page = await ui.open('dc1/manual/guides/containers#addresses', '');
    const heading = page.locator('.manual :focus');
    expect(await heading.textContent()).toBe('Addresses');
    expect((await heading.boundingBox())!.y).toBeLessThan(100);
    await page.getByRole('img', { name: 'Two containers appear in DNS' }).waitFor();
    expect(await page.evaluate("document.querySelector('.manual img').naturalWidth")).toBeGreaterThan(0);
    await expectAccessible(page);
  });

  test.each(['missing', 'guides/web-ui.md'])('the page %s does not exist', async (name) => {
    const page = await ui.open(`dc1/manual/${name}`, '');
    expect(await page.locator('[data-state=empty]').textContent()).toContain('This page does not exist.');
  });
});
