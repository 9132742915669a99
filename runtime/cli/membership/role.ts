// `shoal role`: makes a member a witness, or a server again.

import { addLimits } from '../../../cluster/limits/add.ts';
import { applicationsOf, asBefore, checkApplications } from '../../admin/chores/applications.ts';
import { planRole } from '../../admin/chores/roles.ts';
import type { Role } from '../../admin/chores/roles.ts';
import { statusOf } from '../../admin/chores/site.ts';
import { runSteps } from '../../admin/chores/steps.ts';
import { openApi, savedEndpoints } from '../../admin/chores/transport.ts';
import { computer } from '../../client/computer.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { confirm, describeOutcome, questioner } from '../host/chore.ts';
import { move } from '../volume/volume.ts';

export interface RoleFlags extends ClientFlags {
  readonly moveClaims?: boolean;
  readonly lowerMinCopies?: boolean;
  readonly yes?: boolean;
}

export async function role(node: string, wanted: Role, flags: RoleFlags): Promise<void> {
  const endpoints = savedEndpoints(flags);
  const api = await openApi(() => endpoints);
  if (api === null) throw new Error('no member of the cluster answers');
  const print = (line: string): void => computer().console.log(line);
  const site = { api, timing: addLimits, clock: computer(), print };
  const steps = await planRole(site, node, wanted, {
    ...flags,
    move: (claim) => move(claim, { ...flags, namespace: '', yes: true }),
  });
  const before = await applicationsOf(site);
  await runSteps(steps, {
    print,
    ask: questioner(flags.yes),
    confirm: async () => (flags.yes === true ? undefined : confirm()),
  });
  await checkApplications(site, asBefore(before), before);
  print(describeOutcome(await statusOf(site)));
}
