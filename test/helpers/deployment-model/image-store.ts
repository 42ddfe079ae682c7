/** The images of a host or of the registry. */
import { digestOf } from './file-system.ts';

/** The instructions of a Dockerfile that affect a deployment. */
export interface ImageSettings {
  readonly ports?: readonly number[];
  readonly volumes?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly user?: string;
}

export interface Image extends ImageSettings {
  readonly id: string;
  /** Describes the program. Two hosts that build the same source get the same content, but different IDs. */
  readonly content: string;
  readonly createdMs: number;
}

export interface StoredImage extends Image {
  readonly taggedMs: number;
  readonly isPulled: boolean;
}

export function createImage(content: string, settings: ImageSettings = {}, createdMs = 0): Image {
  return { ...settings, id: `sha256:${digestOf(content)}`, content, createdMs };
}

export const withTag = (reference: string): string => (reference.includes(':') ? reference : `${reference}:latest`);

export class ImageStore {
  #images = new Map<string, StoredImage>();
  #idsByTag = new Map<string, string>();

  clone(): ImageStore {
    const copy = new ImageStore();
    copy.#images = new Map(this.#images);
    copy.#idsByTag = new Map(this.#idsByTag);
    return copy;
  }

  all(): readonly StoredImage[] {
    return [...this.#images.values()];
  }

  /** @param reference A name or an ID. */
  find(reference: string): StoredImage | undefined {
    return this.#images.get(this.#idsByTag.get(withTag(reference)) ?? reference);
  }

  tagsOf({ id }: Image): readonly string[] {
    return [...this.#idsByTag].flatMap(([tag, each]) => (each === id ? tag : []));
  }

  /** Adds an image unless the store has it, and gives it a name. */
  tag(reference: string, image: Image, taggedMs = 0, isPulled = false): void {
    const known = this.#images.get(image.id);
    this.#images.set(image.id, { ...(known ?? image), taggedMs, isPulled: isPulled || known?.isPulled === true });
    if (reference !== image.id) this.#idsByTag.set(withTag(reference), image.id);
  }
}
