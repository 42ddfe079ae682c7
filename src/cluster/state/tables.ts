/** All tables that commands can change. A restore creates a new set. */
import type { CatalogListName } from '../../base/model/index.ts';
import { IndexRows } from './storage/index-rows.ts';
import { AclTables } from './tables/acl.ts';
import { AutopilotRow } from './tables/autopilot.ts';
import { Catalog } from './tables/catalog.ts';
import { ConfigEntryTable } from './tables/config-entry.ts';
import { ConnectCaTables } from './tables/connect-ca.ts';
import { CoordinateTable } from './tables/coordinates.ts';
import { FederationStateTable } from './tables/federation-states.ts';
import { IntentionTable } from './tables/intention.ts';
import { KvTable } from './tables/kv.ts';
import { PreparedQueryTable } from './tables/prepared-query.ts';
import { SessionTable } from './tables/session.ts';
import { TrackedList } from './tables/tracked-list.ts';

export interface Tables {
  readonly acl: AclTables;
  readonly catalog: Catalog;
  readonly lists: Readonly<Record<CatalogListName, TrackedList>>;
  readonly kv: KvTable;
  readonly sessions: SessionTable;
  readonly coordinates: CoordinateTable;
  readonly queries: PreparedQueryTable;
  readonly intentions: IntentionTable;
  readonly configEntries: ConfigEntryTable;
  readonly connectCa: ConnectCaTables;
  readonly autopilot: AutopilotRow;
  readonly federationStates: FederationStateTable;
  readonly rows: IndexRows;
}

export function newTables(): Tables {
  const rows = new IndexRows();
  return {
    acl: new AclTables(rows),
    catalog: new Catalog(),
    lists: { services: new TrackedList('services'), members: new TrackedList('members') },
    kv: new KvTable(),
    sessions: new SessionTable(),
    coordinates: new CoordinateTable(rows),
    queries: new PreparedQueryTable(rows),
    intentions: new IntentionTable(rows),
    configEntries: new ConfigEntryTable(rows),
    connectCa: new ConnectCaTables(rows),
    autopilot: new AutopilotRow(),
    federationStates: new FederationStateTable(rows),
    rows,
  };
}
