// How far each of the engine's images can be trusted. An image has one state, which only these methods change.

/**
 * - `trusted`: nothing suggests damage.
 * - `unverified`: usable, but it may hold layers that were never flushed, so a check is due.
 * - `postponed`: likewise, but the disk had no room for the check.
 * - `suspect`: it counts as absent until it proves intact or is replaced.
 */
export type ImageState =
  | { readonly kind: 'trusted' | 'unverified' | 'postponed' }
  | {
      readonly kind: 'suspect';
      /** The names under which its replacement has failed. */
      readonly irreplaceableAs: readonly string[];
    };

/** The images' ids, as the journal stores them. A restarted peer tries its checks and replacements again. */
export interface StoredStates {
  readonly suspects?: readonly string[] | undefined;
  readonly unverified?: readonly string[] | undefined;
}

export class ImageStates {
  /** By id, oldest first. Trusted images have no entry. */
  readonly #states = new Map<string, ImageState>();

  constructor({ suspects, unverified }: StoredStates) {
    for (const id of unverified ?? []) this.markUnverified(id);
    for (const id of suspects ?? []) this.markSuspect(id);
  }

  kindOf(id: string): ImageState['kind'] {
    return this.#states.get(id)?.kind ?? 'trusted';
  }

  isSuspect(id: string): boolean {
    return this.kindOf(id) === 'suspect';
  }

  idsOf(...kinds: Exclude<ImageState['kind'], 'trusted'>[]): string[] {
    return [...this.#states.keys()].filter((id) => kinds.some((kind) => kind === this.kindOf(id)));
  }

  /** Also visits the images that become suspects while the caller waits. */
  *suspects(): Iterable<string> {
    for (const [id, { kind }] of this.#states) if (kind === 'suspect') yield id;
  }

  irreplaceableAs(id: string): readonly string[] {
    const state = this.#states.get(id);
    return state?.kind === 'suspect' ? state.irreplaceableAs : [];
  }

  /** Whether the replacement of some suspect has failed under this name. */
  isIrreplaceable(name: string): boolean {
    return this.idsOf('suspect').some((id) => this.irreplaceableAs(id).includes(name));
  }

  markSuspect(id: string, failedNames: readonly string[] = []): void {
    const irreplaceableAs = [...new Set([...this.irreplaceableAs(id), ...failedNames])];
    // A new suspect goes to the end, even if it has long been unverified.
    if (!this.isSuspect(id)) this.#states.delete(id);
    this.#states.set(id, { kind: 'suspect', irreplaceableAs });
  }

  markUnverified(id: string): void {
    if (this.kindOf(id) === 'trusted') this.#states.set(id, { kind: 'unverified' });
  }

  postponeCheck(id: string): void {
    if (this.kindOf(id) === 'unverified') this.#states.set(id, { kind: 'postponed' });
  }

  resumeCheck(id: string): void {
    if (this.kindOf(id) === 'postponed') this.#states.set(id, { kind: 'unverified' });
  }

  /** For an image that has passed its check, or is gone. */
  clear(id: string): void {
    this.#states.delete(id);
  }

  /** Forgets the oldest images of each stored list. */
  limitTo(entriesMax: number): void {
    const { suspects, unverified } = this.stored();
    for (const ids of [suspects, unverified]) for (const id of ids.slice(0, -entriesMax)) this.clear(id);
  }

  stored(): Record<keyof StoredStates, string[]> {
    return { suspects: this.idsOf('suspect'), unverified: this.idsOf('unverified', 'postponed') };
  }
}
