// Finds the containers that would lose their NVIDIA GPU at a reload of systemd.
//
// NVIDIA's old hook, which `docker run --gpus` uses, allows the devices in a container's cgroup without telling
// systemd. At a reload, systemd applies its own list for the container's scope again. So a container is affected if it
// has the device file, and that list is strict and lacks the device. CDI and `--device` add to the list.
// Source: NVIDIA/nvidia-docker, issue 1730.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { shellWord } from '../../cluster/shell-word.ts';
import { toolEnvironment } from './launcher.ts';

/** A machine with hundreds of containers takes a few seconds. */
const timeoutMs = 60_000;
const namesShownMax = 20;

/** The names of the affected containers on this machine. A machine without NVIDIA's driver starts no process. */
export async function containersLosingGpus(): Promise<string[]> {
  if (!existsSync('/dev/nvidiactl')) return [];
  const { promise, resolve } = Promise.withResolvers<string>();
  execFile('/bin/sh', ['-c', losingGpusScript()], { env: toolEnvironment(), timeout: timeoutMs }, (_, output) =>
    resolve(output),
  );
  return (await promise).split('\n').filter((name) => name !== '');
}

/** Prints their names, one on a line. It changes nothing, and asks the driver nothing. */
export const losingGpusScript = (proc: string = '/proc'): string => `
grep -EHos '(docker|cri-containerd|libpod|nerdctl)-[0-9a-f]{64}\\.scope' ${shellWord(proc)}/[0-9]*/cgroup | sort -t: -k2 -u |
while IFS=: read -r file scope; do
  numbers=$(stat -Lc '0x%t 0x%T' "\${file%/cgroup}/root/dev/nvidiactl" 2>/dev/null) || continue
  major=$((\${numbers% *})) minor=$((\${numbers#* }))
  rules=$(systemctl show --property=DevicePolicy --property=DeviceAllow "$scope" 2>/dev/null) || continue
  echo "$rules" | grep -Eqx 'DevicePolicy=(strict|closed)' || continue
  ! echo "$rules" | grep -Eq "^DeviceAllow=(/dev/char/$major:$minor|/dev/nvidiactl|char-(\\*|$major|nvidia[^ ]*)) rw" || continue
  id=\${scope##*-}; id=\${id%.scope}
  case $scope in docker-*) client=docker;; libpod-*) client=podman;; *) client=nerdctl;; esac
  name=$(timeout 10 $client inspect --format '{{.Name}}' "$id" 2>/dev/null </dev/null) || name=$(echo "$id" | cut -c1-12)
  echo "\${name#/}"
done | sort`;

/** What a reload does to these containers, and how to undo it. */
export function reloadDamage(names: readonly string[]): string {
  const omitted = names.length - namesShownMax;
  const list = `${names.slice(0, namesShownMax).join(', ')}${omitted > 0 ? ` and ${omitted} more` : ''}`;
  return names.length === 1
    ? `takes the GPU from the running container ${list} until you restart it`
    : `takes the GPU from the running containers ${list} until you restart them`;
}
