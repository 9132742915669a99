// What the user has asked of a deployment or a rollback.

import type { ComposeFlags } from '../deploy/compose/compose.ts';
import type { Request } from '../deploy/request.ts';
import type { SelectionFlags } from '../deploy/compose/selection.ts';
import type { ClientFlags } from '../../client/requests.ts';

export interface DeployFlags extends ClientFlags, ComposeFlags, SelectionFlags {
  readonly pull?: boolean;
  /** False with --no-build. */
  readonly build?: NonNullable<Request['build']>;
  readonly prune?: boolean;
  readonly forceRecreate?: boolean;
  readonly yes?: boolean;
  /** The project's name, as consent. */
  readonly confirm?: string;
  /** The variables, files and profiles that are dropped on purpose. */
  readonly unset?: readonly string[];
  readonly dryRun?: boolean;
  readonly rollback?: boolean;
  readonly rollbackOnFailure?: boolean;
  readonly keepSetAside?: boolean;
  readonly to?: number;
  readonly data?: boolean;
  readonly releaseVariables?: boolean;
  readonly point?: string;
  /** False with --no-restore-point. */
  readonly restorePoint?: boolean;
  readonly print?: boolean;
  readonly nodes?: number;
  readonly timeout: number;
}
