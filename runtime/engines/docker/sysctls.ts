// A sandbox's kernel parameters. Docker sets most of them, but not those of an interface that Shoal adds later.

import { existsSync } from 'node:fs';
import type { SandboxSpec } from '../../../cluster/ports.ts';
import { run } from '../../host/command.ts';
import { messageOf } from '../shared/errors.ts';

export type Sysctls = Readonly<Record<string, string>>;

const loopbackIPv6 = 'net.ipv6.conf.lo.disable_ipv6';

/** `addsInterface`: eth0 doesn't exist yet when the sandbox starts. */
export function splitSysctls(
  { sysctls = {}, hostNetwork }: SandboxSpec,
  addsInterface: boolean,
): { readonly atStart: Sysctls; readonly ofInterface: Sysctls } {
  const isLate = (name: string): boolean => addsInterface && /^net\.[^.]+\.(conf|neigh)\.eth0\./.test(name);
  const pick = (late: boolean): Sysctls =>
    Object.fromEntries(Object.entries(sysctls).filter(([name]) => isLate(name) === late));
  // Before release 26, Docker turns IPv6 off on every interface. On Kubernetes, a pod has ::1 in any cluster.
  const getsLoopback =
    !hostNetwork && !('net.ipv6.conf.all.disable_ipv6' in sysctls) && existsSync('/proc/sys/net/ipv6');
  return { atStart: { ...(getsLoopback && { [loopbackIPv6]: '0' }), ...pick(false) }, ofInterface: pick(true) };
}

/** Sets them in the network namespace of `pid`. */
export async function setNetworkSysctls(pid: number, sysctls: Sysctls): Promise<void> {
  for (const [name, value] of Object.entries(sysctls)) {
    await run('nsenter', [`--net=/proc/${pid}/ns/net`, 'tee', `/proc/sys/${name.replaceAll('.', '/')}`], [value]).catch(
      (error: unknown) => {
        throw new Error(`can't set sysctl ${name} to "${value}": ${messageOf(error)}`, { cause: error });
      },
    );
  }
}
