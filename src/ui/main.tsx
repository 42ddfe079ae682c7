/** Entry of the page. */
import { render } from 'preact';
import { App } from './app.tsx';
import { openDialog } from './components/dialogs.tsx';
import { listenToKeys } from './keyboard-shortcuts.ts';
import { go, whenGone } from './router.ts';

render(<App />, document.body);

listenToKeys({
  open: (dialog) => {
    openDialog.value = dialog;
  },
  pages: () => [...document.querySelectorAll<HTMLAnchorElement>('.top nav a')].map(({ pathname }) => pathname),
  go,
});

whenGone(() => {
  scrollTo(0, 0);
  // Who hears the page begins at its content, as after a load.
  document.querySelector<HTMLElement>('#page')?.focus({ preventScroll: true });
});
