/**
 * Decides which services have their passing checks listed as warnings in the catalog (see `downgraded-checks.ts`).
 *
 * A decision changes only when anti-entropy asks for an update, between two requests for the service. A response
 * therefore never marks a check as synced whose listed status has changed since the request.
 */
import { downgrade, type HealthCheck } from '../../base/model/index.ts';
import { isExcludedByContainerState } from '../../host/registrator/index.ts';
import type { LocalState } from './local-state.ts';

export class DowngradedServices {
  readonly #state: LocalState;
  readonly #downgraded = new Set<string>();
  /** The services that have changed locally since their last update. */
  readonly #touched: Set<string>;
  /** The services whose passing checks have got another listed status since the last `takeChanged`. */
  readonly #changed = new Set<string>();

  constructor(state: LocalState) {
    this.#state = state;
    this.#touched = new Set(state.services.keys());
    state.onChange((id) => {
      if (this.#downgraded.has(id) || state.services.has(id)) this.#touched.add(id);
      else this.#touched.delete(id);
    });
  }

  /** Returns the record that the catalog should have for a local check. */
  listed(check: HealthCheck): HealthCheck {
    return this.#downgraded.has(check.ServiceID) ? downgrade(check) : check;
  }

  /** Returns whether {@link update} would change the decision. */
  isOutdated(id: string): boolean {
    const service = this.#state.services.get(id)?.service;
    const isExcluded = service !== undefined && isExcludedByContainerState(service, this.#checksOf(id));
    return isExcluded !== this.#downgraded.has(id);
  }

  /** Decides again, and marks the checks whose listed status changes for the next sync. */
  update(id: string): void {
    this.#touched.delete(id);
    if (!this.isOutdated(id)) return;
    if (!this.#downgraded.delete(id)) this.#downgraded.add(id);
    for (const { CheckID, Status } of this.#checksOf(id)) {
      if (Status !== 'passing') continue;
      this.#state.markCheckDirty(CheckID);
      this.#changed.add(id);
    }
  }

  /** Updates every service that may need it, and yields after each. */
  *updateAll(): Generator<void, void> {
    // A check can move to another service without a notification for its former one.
    for (const id of [...this.#touched, ...this.#downgraded]) {
      this.update(id);
      yield;
    }
  }

  takeChanged(): readonly string[] {
    const ids = [...this.#changed];
    this.#changed.clear();
    return ids;
  }

  *#checksOf(id: string): Generator<HealthCheck> {
    for (const checkId of this.#state.checkIdsOf(id)) yield this.#state.checks.get(checkId)!.check;
  }
}
