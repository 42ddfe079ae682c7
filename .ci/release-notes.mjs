// Prints the notes of a GitHub release, which are its section of CHANGELOG.md: node .ci/release-notes.mjs TAG REPOSITORY_URL
//
// A pre-release such as v1.0.0-rc.1 gets the section of 1.0.0. The script fails if that section is missing or empty.
import { readFileSync } from 'node:fs';

/** Matches a code span or block, which stays unchanged, or the target of a link. */
const codeOrLinkTarget = /(`+)[^]*?\1|(?<=\]\()([^)\s]+)(?=\))/g;

function fail(message) {
  console.error(`==> ${message}`);
  process.exit(1);
}

function sectionOf(changelog, version) {
  const lines = changelog.split(/\r?\n/);
  const start = lines.findIndex((line) => line.trimEnd() === `## ${version}`);
  if (start === -1) return '';
  const end = lines.findIndex((line, at) => at > start && line.startsWith('## '));
  const section = lines.slice(start + 1, end === -1 ? undefined : end);
  return section.join('\n').trim();
}

const [tag, repositoryUrl] = process.argv.slice(2);
if (tag === undefined || !URL.canParse(repositoryUrl)) fail('Usage: node .ci/release-notes.mjs TAG REPOSITORY_URL');

const version = tag.replace(/^v/, '').replace(/-.*/, '');
const notes = sectionOf(readFileSync(new URL('../CHANGELOG.md', import.meta.url), 'utf8'), version);
if (notes === '') fail(`CHANGELOG.md has no entries for ${tag}. Add them under the heading "## ${version}".`);

// The release page is not at the address of the file, and it lacks the other sections, so links must be absolute.
const changelogUrl = `${repositoryUrl}/blob/${tag}/CHANGELOG.md`;
console.log(notes.replaceAll(codeOrLinkTarget, (match, _, target) => (target ? new URL(target, changelogUrl) : match)));
