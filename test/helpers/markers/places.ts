/**
 * Writes markers to the hosts, and remembers each directory and file that has got one. A pasted command may fill an empty
 * place or bring an outdated copy up to date, but it may neither remove a marker nor mix the markers of two places.
 */
import type { Environment } from './environment.ts';

interface Place {
  readonly host: string;
  readonly path: string;
}

type MarkersByPlace = ReadonlyMap<Place, readonly string[]>;

export class Places {
  readonly #environment: Environment;
  readonly #places: Place[] = [];
  #markerCount = 0;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  async mark(host: string, path: string, isFile: boolean): Promise<void> {
    const marker = `marker-${++this.#markerCount}`;
    await this.#environment.appendLine(host, isFile ? path : `${path}/${marker}`, marker);
    if (!this.#places.some((each) => each.host === host && each.path === path)) this.#places.push({ host, path });
  }

  async readMarkers(): Promise<MarkersByPlace> {
    const markers = new Map<Place, readonly string[]>();
    for (const place of this.#places) {
      const content = await this.#environment.read(place.host, place.path);
      markers.set(place, (content.match(/^marker-\d+$/gm) ?? []).toSorted());
    }
    return markers;
  }

  /** Returns the violations of a command, before which the places had these markers. */
  async check(earlier: MarkersByPlace, command: string): Promise<readonly string[]> {
    const violations: string[] = [];
    const earlierLists = new Set([...earlier.values()].map((markers) => markers.join()));
    for (const [place, markers] of await this.readMarkers()) {
      const name = `${place.path} on ${place.host}`;
      const displaced = earlier.get(place)!.filter((each) => !markers.includes(each));
      const mayMix = earlier.get(place)!.length === 0 || getsMountedFile(place, command);
      if (displaced.length > 0) violations.push(`A command has displaced ${displaced.join(', ')} from ${name}.`);
      else if (!earlierLists.has(markers.join()) && !mayMix)
        violations.push(`A command has mixed other data into ${name}.`);
    }
    return violations;
  }
}

/** A link may give a relative path two names: after a takeover, and after a move of Docker's directory. */
const withRelativePaths = (text: string): string => text.replaceAll(/(?:\/\S+\/portolan-data|\/srv)\/[^/\s]+/g, '.');

/** A file that has its own mount is copied alone, into a directory whose other files stay as they are. */
const getsMountedFile = ({ path }: Place, command: string): boolean =>
  withRelativePaths(command).includes(`-i -u 0 -v ${withRelativePaths(path)}:/data`) &&
  / -C \/data \.\/\S/.test(command);
