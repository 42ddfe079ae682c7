/** Shows a page of the manual. The agent serves the manual of its own version, so it needs no internet access. */
import { createElement, type JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { Empty } from '../../components/data-states.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { useLive } from '../../data/live-query.ts';
import { currentHash, manualUrl } from '../../router.ts';
import { settings } from '../../embedded-settings.ts';
import { resolveLink } from './link-target.ts';
import { type Block, parseBlocks, parseInline } from './markdown.ts';

/** @param page The path of the page in the built-in manual without its extension, or "" for the table of contents. */
export function ManualPage({ page }: { readonly page: string }): JSX.Element {
  const file = `${page || 'README'}.md`;
  const live = useLive<readonly Block[]>(`${settings.contentPath}manual/${encodeURI(file)}`, parseBlocks);
  const isLoaded = live.data !== undefined;
  const anchor = currentHash.value.slice(1);
  useEffect(() => {
    const heading = document.getElementById(`manual-${anchor}`);
    heading?.scrollIntoView();
    heading?.focus({ preventScroll: true });
  }, [isLoaded, anchor]);
  const contents = <a href={manualUrl('README.md')}>All pages of the manual</a>;
  return (
    <Loaded
      live={live}
      title="Manual"
      what="read the manual"
      needs={[]}
      notFound={
        <div class="title">
          <h1>Manual</h1>
          <Empty title="This page does not exist.">{contents}</Empty>
        </div>
      }
    >
      {(blocks) => (
        <article class="manual">
          {page !== '' && <p>{contents}</p>}
          <Blocks blocks={blocks} file={file} />
        </article>
      )}
    </Loaded>
  );
}

function Blocks({ blocks, file }: { readonly blocks: readonly Block[]; readonly file: string }): JSX.Element {
  const inline = (text: string): JSX.Element => <Text text={text} file={file} />;
  const render = (block: Block): JSX.Element => {
    switch (block.type) {
      case 'heading':
        return createElement(`h${block.level}`, { id: `manual-${block.anchor}`, tabIndex: -1 }, inline(block.text));
      case 'paragraph':
        return <p>{inline(block.text)}</p>;
      case 'code':
        return <pre class="snip">{block.text}</pre>;
      case 'list': {
        const items = block.items.map((item, index) => (
          <li key={index}>
            <Blocks blocks={item} file={file} />
          </li>
        ));
        return block.start === undefined ? <ul>{items}</ul> : <ol start={block.start}>{items}</ol>;
      }
      case 'table':
        return (
          <div class="scrolls" tabIndex={0}>
            <table class="plain">
              <tbody>
                {block.rows.map((cells, row) => (
                  <tr key={row}>
                    {cells.map((cell, key) => createElement(row === 0 ? 'th' : 'td', { key }, inline(cell)))}
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        );
    }
  };
  return <>{blocks.map(render)}</>;
}

function Text({ text, file }: { readonly text: string; readonly file: string }): JSX.Element {
  return (
    <>
      {parseInline(text).map((part, index) => {
        if (part.type === 'break') return <br key={index} />;
        if (part.type === 'text') return part.text;
        if (part.type === 'code') return <code key={index}>{part.text}</code>;
        const label = <Text text={part.text} file={file} />;
        if (part.type !== 'link') return <b key={index}>{label}</b>;
        return <Link key={index} target={part.target} file={file} label={label} />;
      })}
    </>
  );
}

/**
 * Renders a link. A link to a repository file outside the manual is shown as text with the file's path, because the
 * agent cannot serve that file.
 */
function Link(props: { readonly target: string; readonly file: string; readonly label: JSX.Element }): JSX.Element {
  const { target, label } = props;
  if (/^https?:/.test(target)) {
    return (
      <a href={target} target="_blank" rel="noreferrer">
        {label}
      </a>
    );
  }
  const resolved = resolveLink(target, props.file);
  if (resolved.type === 'page') return <a href={manualUrl(resolved.page)}>{label}</a>;
  return (
    <>
      {label} <span class="muted">({resolved.path} in the package)</span>
    </>
  );
}
