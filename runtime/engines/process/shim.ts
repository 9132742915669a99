// The little shell that stands between a container's program and the machine: it outlives the peer, so that
// the program's exit code and output are not lost when the peer is killed. One per container, plain POSIX sh.
//
// In the container's directory it writes
//     begun          its own pid, start time and the machine's boot; made once, so a container starts once
//     pid            the program's pid and start time; the program leads a session and group of its own
//     exit           the exit code; 128 + n for signal n
//     out.N err.N    what the program wrote, in parts that the peer takes away
//     drained        nothing more will be written
//     terminal       the program's terminal, if it is to have one: made empty by the peer
//     holder         pid and start time of what holds the program's way in open (input.ts), if it has one
// A program that writes faster than a living peer takes it away has to wait, so nothing is lost; while no
// peer lives it goes on, and its oldest output is dropped.
// What always holds: whatever is left of the program's group when it ends is killed; the program's
// environment is what was asked for, without what shells add.

import { accessSync, constants } from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../../host/replace-file.ts';

/** Where the tools are: the program may bring a PATH of its own. */
export interface Tools {
  readonly sh: string; readonly dd: string; readonly rm: string; readonly env: string;
  readonly setsid: string; readonly sleep: string;
}

const places = ['/usr/local/bin', '/usr/bin', '/bin', '/usr/sbin', '/sbin', '/run/current-system/sw/bin'];

/** Throws an error that names what is missing. */
export function findTools(): Tools {
  return {
    sh: findTool('sh'), dd: findTool('dd'), rm: findTool('rm'), env: findTool('env'),
    setsid: findTool('setsid'), sleep: findTool('sleep'),
  };
}

/** The path of a program; throws an error that names it where this machine does not have it. */
export function findTool(name: string): string {
  for (const place of [...places, ...(process.env['PATH'] ?? '').split(':')]) {
    const path = join(place, name);
    try {
      accessSync(path, constants.X_OK);
      return path;
    } catch {
      continue;
    }
  }
  throw new Error(`the process runtime needs the program "${name}", which this machine does not have`);
}

/** A part is at most 1.25 MiB, so that those of one stream are at most `containerLogBytesMax`. */
const partReads = 320, partReadBytes = 4_096, partsMax = 8;

/** In the runtime's directory: pid and start time of the peer that takes output away. */
export const peerFile = 'peer';

/**
 * Writes the script and gives its path. Its arguments: the container's directory; the directories of its
 * control groups, joined by `:`; its OOM score; then the words of an `env` call, which end in the program and its
 * arguments.
 */
export function writeShim(dir: string, tools: Tools): string {
  const path = join(dir, 'shim.sh');
  // A shell reads its script as it goes: those that run keep the file that they have open.
  replaceFile(path, shimScript(tools));
  return path;
}

function shimScript(tools: Tools): string {
  return `# Stands between a container's program and the machine; see runtime/engines/process/shim.ts.
_shoal_dir=$1; _shoal_groups=$2; _shoal_score=$3; shift 3
_shoal_start() { # the start time of process $1: field 22, counted after the name, which may hold anything
  read -r _shoal_stat < "/proc/$1/stat" || return
  set -- \${_shoal_stat##*) }
  echo "\${20}"
}
read -r _shoal_boot < /proc/sys/kernel/random/boot_id
(set -C; echo "$$ $(_shoal_start $$) $_shoal_boot" > "$_shoal_dir/begun") 2>/dev/null || exit 0

_shoal_run() {
  _shoal_holder=
  exec 8< /dev/null
  if [ -p "$_shoal_dir/in" ]; then
    # Both ends are there before anybody may write: what a pipe holds is lost when it is open nowhere. Opened
    # for both first, as either end alone waits for the other.
    exec 9<> "$_shoal_dir/in" 8< "$_shoal_dir/in" 7> "$_shoal_dir/in" 9>&-
    ${tools.sleep} 2147483647 >&7 2> /dev/null 7>&- 8<&- &
    _shoal_holder=$!
    _shoal_held=$(_shoal_start "$_shoal_holder")
    echo "$_shoal_holder $_shoal_held" > "$_shoal_dir/holder"
    exec 7>&-
  fi
  (
    IFS=:
    for _shoal_group in $_shoal_groups; do echo 0 > "$_shoal_group/cgroup.procs"; done 2>/dev/null
    echo "$_shoal_score" 2>/dev/null > /proc/self/oom_score_adj
    exec ${tools.setsid} ${tools.env} "$@"
  ) <&8 8<&- &
  _shoal_pid=$!
  exec 8<&-
  [ -e "$_shoal_dir/terminal" ] ||
    echo "$_shoal_pid $(_shoal_start "$_shoal_pid" 2>/dev/null)" > "$_shoal_dir/pid"
  wait "$_shoal_pid" 2>/dev/null # a shell tells that it was killed: that is no word of the program's
  _shoal_code=$?
  {
    read -r _shoal_pid _shoal_since < "$_shoal_dir/pid"
    kill -s KILL -- "-$_shoal_pid"
    # A shell at a terminal gives each of its jobs a group: what is left of the session is killed.
    [ -e "$_shoal_dir/terminal" ] && for _shoal_each in /proc/[0-9]*/stat; do
      read -r _shoal_stat < "$_shoal_each" || continue
      set -- \${_shoal_stat##*) }
      [ "$4" != "$_shoal_pid" ] || kill -s KILL "\${_shoal_stat%% *}"
    done
    [ -z "$_shoal_holder" ] || [ "$(_shoal_start "$_shoal_holder")" != "$_shoal_held" ] ||
      kill -s KILL "$_shoal_holder"
    IFS=:
    for _shoal_group in $_shoal_groups; do
      while read -r _shoal_left; do kill -s KILL "$_shoal_left"; done < "$_shoal_group/cgroup.procs"
    done
  } 2>/dev/null
  echo "$_shoal_code" > "$_shoal_dir/exit"
}

_shoal_peer_lives() {
  read -r _shoal_peer _shoal_since < "$_shoal_dir/../../${peerFile}" &&
    [ "$(_shoal_start "$_shoal_peer")" = "$_shoal_since" ]
} 2>/dev/null

_shoal_keep() {
  _shoal_n=0
  while :; do
    ${tools.dd} bs=${partReadBytes} count=${partReads} of="$_shoal_dir/$1.$_shoal_n" 2>/dev/null || {
      # On a full disk, output is dropped. Closing the pipe would kill the program.
      [ -d "$_shoal_dir" ] || break
      ${tools.sleep} 0.1
      [ -s "$_shoal_dir/$1.$_shoal_n" ] || continue
    }
    [ -s "$_shoal_dir/$1.$_shoal_n" ] || break
    _shoal_n=$((_shoal_n + 1))
    _shoal_oldest=$_shoal_dir/$1.$((_shoal_n - ${partsMax}))
    while [ -e "$_shoal_oldest" ]; do
      if _shoal_peer_lives; then ${tools.sleep} 0.05; else ${tools.rm} -f "$_shoal_oldest"; fi
    done
  done
}

{ _shoal_run "$@" 2>&1 1>&3 3>&- | _shoal_keep err 3>&-; } 3>&1 | _shoal_keep out
: > "$_shoal_dir/drained"
`;
}
