// `POST /shoal/v1/upgrade`: holds the next feature level back, releases it, or turns it on without the usual delay.

import type { ApiResponse } from '../../../../../cluster/protocol/request.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { levelOf, upgradeModeOp, upgradeModes } from '../../../../../cluster/state/level.ts';
import type { Op } from '../../../../../cluster/state/types.ts';
import { releaseOf, uuid } from '../../../../core/core.ts';
import type { Core } from '../../../../core/core.ts';
import { describeWaiting, upgradeStatus } from '../../../status/nodes/upgrade-status.ts';
import type { UpgradeStatus } from '../../../status/nodes/upgrade-status.ts';
import type { AdminHooks } from '../hooks.ts';

export function setUpgradeMode(
  core: Core,
  hooks: Pick<AdminHooks, 'fresh' | 'submit' | 'status'>,
  given: unknown,
  respond: (response: ApiResponse) => void,
): void {
  const mode = upgradeModes.find((each) => each === given);
  if (mode === undefined)
    return respond(failure(400, 'BadRequest', `"mode" must be one of ${upgradeModes.join(', ')}`));
  const status = (): UpgradeStatus => upgradeStatus(core.state, hooks.status().members);

  function succeed(): void {
    respond({ status: 200, headers: { 'content-type': 'application/json' }, body: `${JSON.stringify(status())}\n` });
  }

  function write(ops: readonly Op[], next: () => void): void {
    hooks.submit(ops, (outcome) => {
      if (outcome.ok) next();
      else respond(failure(503, 'ServiceUnavailable', `not confirmed: ${outcome.refusal.message}; try again`));
    });
  }

  /** The leader may have proposed the level before it applied the hold. Any later write comes after that proposal. */
  function confirmHold(level: number): void {
    write([], () => {
      if (levelOf(core.state) === level) succeed();
      else respond(failure(409, 'Conflict', `too late: feature level ${levelOf(core.state)} has just turned on`));
    });
  }

  hooks.fresh((fresh) => {
    if (!fresh) return respond(failure(503, 'ServiceUnavailable', 'this peer has no quorum; see `shoal status`'));
    const before = status();
    if (mode === 'now' && before.nextLevel === null) {
      if (before.level >= releaseOf(core).maxLevel) return succeed();
      return respond(
        failure(409, 'Conflict', 'this member has just started, and has not reported its release yet; try again'),
      );
    }
    if (mode === 'now' && before.waitingFor.length > 0) {
      return respond(
        failure(
          409,
          'Conflict',
          `feature level ${before.nextLevel} can't turn on: ` +
            `${describeWaiting(before)}; every member must be upgraded and running, or removed with \`shoal leave\``,
        ),
      );
    }
    const op = upgradeModeOp(core.state, mode, { uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() });
    write([op], mode === 'hold' ? () => confirmHold(before.level) : succeed);
  });
}
