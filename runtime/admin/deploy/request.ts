// What a command asks to have deployed, and how it is refused.

import type { Choices } from './live/choices.ts';
import type { Compose } from './compose/compose.ts';
import type { FolderKind } from './translate/context.ts';
import type { Project } from './translate/project.ts';
import type { Doubt } from './translate/translate.ts';
import type { Usage } from './translate/usage.ts';

/** What the user's Docker can build. */
export interface Builder {
  readonly architecture: string;
  /** It can keep an image that has several architectures. */
  readonly keepsSeveral: boolean;
}

export interface Request {
  readonly compose: Compose;
  readonly project: Project;
  readonly namespace: string;
  readonly usage?: Usage;
  /** Without it, names of users aren't looked up. */
  readonly readAccounts?: (
    namespace: string,
    user: { image: string; workload: unknown },
    wanted: readonly string[],
  ) => Promise<Record<string, number>>;
  /** The services to deploy, as the file spells them. */
  readonly services: readonly string[];
  /** The one among them that is only to run a command, and so takes no ports or domains. */
  readonly oneOff?: string | undefined;
  /**
   * Copies images to the cluster's store, and returns their digests. If this is omitted, as in a dry run, nothing is
   * built or pushed.
   */
  readonly push?: ((images: readonly string[]) => Promise<string[]>) | undefined;
  /** `missing` builds only the images that neither the user's Docker nor the cluster has, and `always` also published ones. */
  readonly build?: boolean | 'missing' | 'always';
  /** What the user's Docker can build, if it was asked while the cluster checked the draft. */
  readonly builder?: Promise<Builder> | undefined;
  readonly pull?: boolean;
  /** Renew also what is as an earlier release made it. */
  readonly recreate?: boolean;
  readonly asVolume?: (path: string) => boolean;
  /** These count as if the cluster remembered them. */
  readonly choices?: Choices;
  /** Undefined without a terminal. */
  readonly ask?: ((doubt: Doubt) => Promise<FolderKind>) | undefined;
  readonly timeoutMs: number;
  step(text: string): void;
}

export function refuse(refusals: readonly string[]): void {
  if (refusals.length > 0)
    throw new Error(["this can't be deployed, and nothing was changed:", ...refusals].join('\n  '));
}
