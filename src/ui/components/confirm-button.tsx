/** A button for a destructive action. It asks for confirmation in a dialog, where Cancel has the focus. */
import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import { Modal } from './modal.tsx';

export function ConfirmButton(props: {
  readonly label: string;
  readonly question: string;
  readonly confirmLabel: string;
  readonly onConfirm: () => void;
  /** Describes the consequences. It is rendered only while the dialog is open. */
  readonly children: ComponentChildren;
}): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button class="button quiet danger" type="button" onClick={() => setOpen(true)}>
        {props.label}
      </button>
      {isOpen && (
        <Modal kind="form" label={props.question} onClose={() => setOpen(false)}>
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
                    props.onConfirm();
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
