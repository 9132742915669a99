// `shoal compose exec`. Kubernetes' exec takes only a command, so the container's own programs apply the other flags.

import { findProject, podProgram, runningPods } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { withStreams } from './terminal.ts';
import type { StreamFlags } from './terminal.ts';

export interface CommandFlags {
  readonly env?: readonly string[];
  readonly user?: string;
  readonly workdir?: string;
  readonly detach?: boolean;
}

export interface ExecFlags extends ProjectFlags, StreamFlags, CommandFlags {
  readonly index?: number;
}

/** GNU's chroot takes any numbers. BusyBox has only su, which needs a name. */
const asUser = `user=$0 name=\${0%%:*} home=/
while IFS=: read -r n _ uid _ _ dir _; do
  if [ "$name" = "$n" ] || [ "$name" = "$uid" ]; then name=$n home=$dir; break; fi
done 2>/dev/null </etc/passwd
case $user in "$(id -u)" | "$(id -un 2>/dev/null)" | "$(id -u):$(id -g)") exec "$@" ;; esac
[ "$(id -u)" = 0 ] || { echo "the container doesn't run as root, so it can't change to the user $user" >&2; exit 126; }
export HOME=$home
if chroot --skip-chdir / true 2>/dev/null; then exec chroot --userspec="$user" --skip-chdir / "$@"; fi
case $user in *:*) [ "\${user#*:}" = "$(id -g "$name")" ] || [ "\${user#*:}" = "$(id -gn "$name")" ] ||
  { echo "the image has no program that can change to the group \${user#*:}" >&2; exit 126; } ;; esac
exec su -m -s /bin/sh -c 'exec "$0" "$@"' -- "$name" "$@"`;

export async function exec(service: string, command: readonly string[], flags: ExecFlags): Promise<void> {
  const project = await findProject(flags),
    [pod] = await runningPods(project, service, flags.index);
  const quiet = flags.detach === true && { interactive: false, tty: false };
  process.exitCode = await withStreams({ ...flags, ...quiet }, (streams) =>
    podProgram(project, pod)(wrapped(command, flags), streams),
  );
}

/** `-e NAME` passes on the variable of this computer, if it is set. */
export function variablesOf({ env = [] }: CommandFlags): string[] {
  return env.flatMap((text) => (text.includes('=') ? text : text in process.env ? `${text}=${process.env[text]}` : []));
}

function wrapped(command: readonly string[], flags: CommandFlags): string[] {
  const { user, workdir, detach } = flags,
    variables = variablesOf(flags);
  return [
    ...(workdir === undefined ? [] : ['/bin/sh', '-c', 'cd -- "$0" && exec "$@"', workdir]),
    ...(detach === true ? ['/bin/sh', '-c', '"$@" >/dev/null 2>&1 &', 'sh'] : []),
    ...(user === undefined ? [] : ['/bin/sh', '-c', asUser, user]),
    ...(variables.length === 0 ? [] : ['env', ...variables]),
    ...command,
  ];
}
