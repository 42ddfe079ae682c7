/** The host page of an ECS task sidecar before the first service is registered. */
import type { JSX } from 'preact';
import { taskLabelsExample } from '../../../views/index.ts';
import { Snippet } from '../../components/copy-button.tsx';

export function EmptyTask({ title }: { readonly title: JSX.Element }): JSX.Element {
  return (
    <div class="list">
      {title}
      <div class="first">
        <div>
          <p class="label">
            No container of this task is registered. Add this label with the container's port to its entry in the task
            definition, and start a new task:
          </p>
          <Snippet text={taskLabelsExample} />
        </div>
      </div>
    </div>
  );
}
