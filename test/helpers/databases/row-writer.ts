/**
 * Observes a database as an application does: it holds one connection and writes numbered rows. It uses the database's
 * own command-line client, so the connection can start in any container or network namespace.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitUntil } from '../wait.ts';

/** The pause between two rows, and before a new connection, in ms. They keep the writer's CPU use low. */
const rowPauseMs = 50;
const reconnectPauseMs = 500;
/** A client that has not replied after this time counts as disconnected, in ms. It only detects a hang. */
const replyWaitMsDefault = 60_000;

/** Each statement prints exactly one line, except for `create`, which prints none, and `list`. */
interface Dialect {
  readonly client: readonly string[];
  readonly connectionId: string;
  create(table: string): string;
  /** Prints 1 when the row has been stored. */
  insert(table: string, row: number): string;
  /** Prints one line for each row, and then the line `end`. */
  list(table: string): string;
}

const sql = {
  create: (table: string) => `create table if not exists ${table} (n integer primary key);`,
  insert: (table: string, row: number) => `insert into ${table} values (${row}) returning 1;`,
  list: (table: string) => `select n from ${table}; select 'end';`,
};

const dialects = {
  postgres: { ...sql, client: ['psql', '-XAtqw', '--set=ON_ERROR_STOP=1'], connectionId: 'select pg_backend_pid();' },
  mariadb: {
    ...sql,
    client: ['mariadb', '--batch', '--unbuffered', '--skip-column-names', '--skip-reconnect'],
    connectionId: 'select connection_id();',
  },
  redis: {
    client: ['redis-cli', '--raw'],
    connectionId: 'client id',
    create: () => '',
    insert: (table, row) => `sadd ${table} ${row}`,
    list: (table) => `smembers ${table}\necho end`,
  },
} satisfies Record<string, Dialect>;

export type DatabaseKind = keyof typeof dialects;

interface RowWriterOptions {
  readonly kind: DatabaseKind;
  /** The command that runs the client with its standard input, such as `docker exec -i NAME` or `nsenter --net=FILE`. */
  readonly prefix: readonly string[];
  /** The client's arguments for the address, the user and the database. */
  readonly clientArgs?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  /** Each writer of a database needs a table of its own. */
  readonly table?: string;
  /** Whether to connect again after a dropped connection, for tests that replace the database. */
  readonly reconnects?: boolean;
  readonly replyWaitMs?: number;
}

interface RowReport {
  readonly acknowledgedRows: number;
  /** The error of each established connection that has ended. Failed attempts to connect are not included. */
  readonly droppedConnections: readonly string[];
  /** The acknowledged rows that the database does not have. */
  readonly missingRows: readonly number[];
}

export class RowWriter {
  readonly #options: RowWriterOptions;
  readonly #dialect: Dialect;
  readonly #table: string;
  readonly #acknowledged: number[] = [];
  readonly #dropped: string[] = [];
  #nextRow = 1;
  #lastError = '';
  #isStopping = false;
  #writing: Promise<void> = Promise.resolve();

  private constructor(options: RowWriterOptions) {
    this.#options = options;
    this.#dialect = dialects[options.kind];
    this.#table = options.table ?? 'written_rows';
  }

  /** Waits until the database accepts a connection and has acknowledged the first row. */
  static async start(options: RowWriterOptions): Promise<RowWriter> {
    const writer = new RowWriter(options);
    writer.#writing = writer.#write();
    try {
      await writer.waitForRows();
    } catch (error) {
      await writer.stop();
      throw error;
    }
    return writer;
  }

  get acknowledgedRows(): number {
    return this.#acknowledged.length;
  }

  get droppedConnections(): readonly string[] {
    return [...this.#dropped];
  }

  /** Waits until the database has acknowledged `count` more rows. It throws if the writer has lost its only connection. */
  async waitForRows(count = 1): Promise<void> {
    const target = this.acknowledgedRows + count;
    await waitUntil(
      () => `${count} more acknowledged rows. ${this.#lastError}`,
      () => {
        if (!this.#mayConnect) throw new Error(`the database dropped the connection: ${this.#lastError}`);
        return this.acknowledgedRows >= target;
      },
      replyWaitMsDefault,
    );
  }

  /** Stops writing and closes the connection. It may be called more than once. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#writing;
  }

  /** Stops writing, and reads the rows through a new connection. */
  async finish(): Promise<RowReport> {
    await this.stop();
    const stored = await waitUntil(
      () => `the stored rows. ${this.#lastError}`,
      () => this.#withClient((client) => this.#readRows(client)),
      replyWaitMsDefault,
    );
    const missingRows = this.#acknowledged.filter((row) => !stored.has(row));
    return { acknowledgedRows: this.acknowledgedRows, droppedConnections: this.droppedConnections, missingRows };
  }

  get #mayConnect(): boolean {
    return this.#dropped.length === 0 || this.#options.reconnects === true;
  }

  async #write(): Promise<void> {
    while (!this.#isStopping && this.#mayConnect) {
      await this.#withClient((client, id) => this.#writeRows(client, id));
      if (!this.#isStopping) await sleep(reconnectPauseMs);
    }
  }

  async #writeRows(client: Client, connectionId: string): Promise<void> {
    try {
      while (!this.#isStopping) {
        const row = this.#nextRow++;
        const reply = await client.ask(this.#dialect.insert(this.#table, row));
        if (reply !== '1') throw new Error(`row ${row} was refused: ${reply}`);
        this.#acknowledged.push(row);
        await sleep(rowPauseMs);
        // redis-cli reconnects without a message.
        if ((await client.ask(this.#dialect.connectionId)) !== connectionId) throw new Error('the client reconnected');
      }
    } catch (error) {
      this.#lastError = (error as Error).message;
      this.#dropped.push(this.#lastError);
    }
  }

  async #readRows(client: Client): Promise<ReadonlySet<number>> {
    const rows = new Set<number>();
    let line = await client.ask(this.#dialect.list(this.#table));
    for (; line !== 'end'; line = await client.readLine()) rows.add(Number(line));
    return rows;
  }

  /** Runs a task on a new connection. Returns undefined if the connection or the task fails. */
  async #withClient<T>(task: (client: Client, connectionId: string) => Promise<T>): Promise<T | undefined> {
    const client = new Client(this.#options);
    try {
      const id = await client.ask(this.#dialect.create(this.#table) + this.#dialect.connectionId);
      if (!/^\d+$/.test(id)) throw new Error(`the database is not ready: ${id}`);
      return await task(client, id);
    } catch (error) {
      this.#lastError = (error as Error).message;
      return undefined;
    } finally {
      await client.close();
    }
  }
}

/** One process of the command-line client. */
class Client {
  readonly #process: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;
  readonly #replyWaitMs: number;
  #errors = '';

  constructor({ kind, prefix, clientArgs = [], env, replyWaitMs = replyWaitMsDefault }: RowWriterOptions) {
    const [program, ...args] = [...prefix, ...dialects[kind].client, ...clientArgs];
    this.#replyWaitMs = replyWaitMs;
    this.#process = spawn(program!, args, { env });
    this.#closed = new Promise((resolve) => this.#process.once('close', resolve));
    this.#lines = createInterface({ input: this.#process.stdout })[Symbol.asyncIterator]();
    const record = (error: Error | Buffer): void => void (this.#errors += error.toString());
    this.#process.on('error', record);
    this.#process.stdin.on('error', record);
    this.#process.stderr.on('data', record);
    // redis-cli continues after a connection error, and exits only at the end of its input.
    if (kind === 'redis') this.#process.stderr.once('data', () => this.#process.stdin.end());
  }

  ask(statement: string): Promise<string> {
    this.#process.stdin.write(`${statement}\n`);
    return this.readLine();
  }

  async readLine(): Promise<string> {
    const line = await this.#waitOrKill(this.#lines.next());
    if (line.done !== true) return line.value;
    await this.close();
    throw new Error(this.#errors.trim() || 'the client exited');
  }

  async close(): Promise<void> {
    this.#process.stdin.end();
    await this.#waitOrKill(this.#closed);
  }

  #waitOrKill<T>(event: Promise<T>): Promise<T> {
    const timer = setTimeout(() => {
      this.#errors += `no reply within ${this.#replyWaitMs} ms`;
      this.#process.kill('SIGKILL');
    }, this.#replyWaitMs);
    return event.finally(() => clearTimeout(timer));
  }
}
