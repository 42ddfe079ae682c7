/** Serves and registers the service of `-example-service`, which `npm start` shows on a machine without Docker. */
import { readFile } from 'node:fs/promises';
import { loadConfig } from '../../base/config/index.ts';
import type { Logger } from '../../base/interfaces/index.ts';
import { hostPort } from '../../base/lib/index.ts';
import { exampleMetaKey, type ServiceDefinition } from '../../base/model/index.ts';
import type { LocalState } from '../local/local-state.ts';
import type { Registry } from '../local/registry.ts';
import { exampleHost, ExampleServer } from './example-server.ts';

export interface RunningExample {
  readonly name: string;
  /** The path of the file with its definition. */
  readonly path: string;
  /** The address of its own page. */
  readonly url: string;
}

interface Dependencies {
  readonly state: Pick<LocalState, 'services' | 'detailedChecksOf' | 'onChangeOf'>;
  readonly registry: Pick<Registry, 'registerService'>;
  readonly logger: Logger;
}

const idOf = ({ id, name }: ServiceDefinition): string => id || name;

export class ExampleService {
  readonly #path: string;
  readonly #dependencies: Dependencies;
  readonly #server = new ExampleServer();
  #definition: ServiceDefinition | undefined;

  constructor(path: string, dependencies: Dependencies) {
    this.#path = path;
    this.#dependencies = dependencies;
  }

  /**
   * Resolves when the checks have their first result.
   * @returns undefined if the user has a service with the same ID, or if the example cannot be started.
   */
  async start(): Promise<RunningExample | undefined> {
    const { state, registry, logger } = this.#dependencies;
    try {
      const text = await readFile(this.#path, 'utf8');
      const written = this.#parse(text);
      if (state.services.has(idOf(written))) return undefined;
      const port = await this.#server.listen(written.port ?? 0);
      // The port also appears in the check's URL.
      const onPort = this.#parse(text.replaceAll(String(written.port), String(port)));
      const definition = { ...onPort, meta: { ...onPort.meta, [exampleMetaKey]: 'true' } };
      this.#definition = definition;
      await registry.registerService(definition, { origin: 'file', token: '', replaceExistingChecks: true });
      const url = `http://${hostPort(exampleHost, port)}/`;
      logger.info('Registered an example service, because Docker is unavailable', { service: written.name, url });
      await this.#waitForResults(idOf(definition));
      return { name: definition.name, path: this.#path, url };
    } catch (error) {
      logger.warn('Cannot start the example service', { error });
      this.stop();
      return undefined;
    }
  }

  stop(): void {
    this.#server.close();
  }

  /** Adds the example to the services of the configuration files, so that a reload keeps it. Their IDs take precedence. */
  addTo(services: readonly ServiceDefinition[]): readonly ServiceDefinition[] {
    const definition = this.#definition;
    if (definition === undefined || services.some((each) => idOf(each) === idOf(definition))) return services;
    return [...services, definition];
  }

  #parse(text: string): ServiceDefinition {
    const files = [{ path: this.#path, text, format: 'hcl' }] as const;
    const { config } = loadConfig({ flags: { dev: true }, files, host: { hostname: 'example', interfaces: [] } });
    const [definition] = config.services;
    if (definition === undefined) throw new Error(`${this.#path} defines no service`);
    return definition;
  }

  #waitForResults(serviceId: string): Promise<void> {
    const { state } = this.#dependencies;
    return new Promise((resolve) => {
      const resolveIfDone = (): void => {
        if (state.detailedChecksOf(serviceId).some(({ Status, hasResult }) => Status === 'critical' && !hasResult))
          return;
        unsubscribe();
        resolve();
      };
      const unsubscribe = state.onChangeOf(serviceId, resolveIfDone);
      resolveIfDone();
    });
  }
}
