// What the handlers of Shoal's own routes may ask of their member.

import type { PeerId } from '../../../../cluster/ids.ts';
import type { ProjectFence } from '../../../../cluster/objects/commands.ts';
import type { LogMember } from '../../../../cluster/protocol/log.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import type { HostServices, SubmitOutcome } from '../../../core/services.ts';
import type { Caller } from '../../notifier/calls.ts';
import type { PeerStatus } from '../../status/status.ts';
import type { KubeletPages } from '../../../node-api/kubelet-pages.ts';
import type { Usages } from '../../../node-api/usage.ts';

export interface AdminHooks {
  /** With every problem. */
  status(): PeerStatus;
  readonly callouts?: Caller['callouts'];
  readonly host?: HostServices | undefined;
  readonly measure?: Usages['find'];
  readonly nodePages?: Pick<KubeletPages, 'get'>;
  members(): readonly LogMember[];
  /** The most that the state may be out of date; null if it hasn't been current since this peer started. */
  ageMs?(): number | null;
  remove(peer: PeerId): void;
  setRole(peer: PeerId, isWitness: boolean): void;
  /** The log goes on with these members, this peer their only voter. */
  recover(left: readonly LogMember[]): void;
  /** Why this member can't be taken out just now; null if it can. */
  obstacle(peer: PeerId): string | null;
  /** The names of the voters that can't be reached. */
  unreachable(): readonly string[];
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void, projectFence?: ProjectFence): void;
  /** Calls back once the state is the newest; false where nobody could say. */
  fresh(done: (fresh: boolean) => void): void;
}
