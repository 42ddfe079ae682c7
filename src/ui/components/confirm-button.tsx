/** A button for a destructive action. It asks for confirmation in a dialog, where Cancel has the focus. */
import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import { Modal } from './modal.tsx';

export function ConfirmButton(props: {
  readonly label: string;
  readonly question: string;
  readonly confirmLabel: string;
  /** The function from the moment at which the dialog opened is called, so it acts on the data that the user saw. */
  readonly onConfirm: () => void;
  /** Describes the consequences. It is rendered only while the dialog is open. */
  readonly children: ComponentChildren;
}): JSX.Element {
  const [opened, setOpened] = useState<Pick<typeof props, 'onConfirm'>>();
  return (
    <>
      <button class="button quiet danger" type="button" onClick={() => setOpened(props)}>
        {props.label}
      </button>
      {opened !== undefined && (
        <Modal kind="form" label={props.question} onClose={() => setOpened(undefined)}>
          {(close) => (
            <div class="stack">
              <h2>{props.question}</h2>
              <p>{props.children}</p>
              <div class="bar">
                <button class="button quiet" type="button" onClick={close}>
                  Cancel
                </button>
                <button
                  class="button danger"
                  type="button"
                  onClick={() => {
                    close();
                    opened.onConfirm();
                  }}
                >
                  {props.confirmLabel}
                </button>
              </div>
            </div>
          )}
        </Modal>
      )}
    </>
  );
}
