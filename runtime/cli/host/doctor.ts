// `shoal doctor`: checks whether this machine can run a peer with the given flags. It changes nothing.

import { resolve } from 'node:path';
import { examine } from '../../admin/doctor/examine.ts';
import { formatFindings, hasFailures } from '../../admin/doctor/finding.ts';
import { examineFloatingIps } from '../../admin/doctor/floating-ips.ts';
import { checkReload } from '../../admin/doctor/gpu.ts';
import { checkPaths } from '../../admin/doctor/pod-network.ts';
import { checkWorker } from '../../admin/doctor/worker.ts';
import { checkReachable } from '../../admin/machine/reachable.ts';
import { merged } from '../start.ts';
import type { StartFlags } from '../start.ts';

export async function doctor(
  member: string | undefined,
  flags: StartFlags & { readonly output: string },
): Promise<void> {
  const dir = resolve(flags.dir);
  // As in `shoal join`, the way to the member decides this node's address.
  const settings = await merged({ ...flags, dir, ...(member === undefined ? {} : { peer: [member] }) }, null);
  const findings = [...(await examine(dir, settings, member)), ...(await checkReload()), ...(await checkPaths(dir))];
  if (settings.role === 'worker' && settings.membership === 'member')
    findings.push(await checkWorker(dir, settings.name));
  findings.push(...(await examineFloatingIps(dir, settings, member !== undefined)));
  // `shoal join` makes this check itself. It needs the peer's port, so it runs after the check of the ports.
  const address = member === undefined ? null : await checkReachable(member, settings);
  if (address !== null) findings.push(address);
  const ok = !hasFailures(findings);
  console.log(flags.output === 'json' ? JSON.stringify({ ok, checks: findings }, null, 2) : formatFindings(findings));
  process.exitCode = ok ? 0 : 1;
}
