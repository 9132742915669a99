// Carries out the faults `hold`, `damage` and `disconnect`, which reach into a simulated program, its files and its
// connections.

import { constants } from 'node:fs';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { createRandom, hash32, hashText } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import { drawSteps } from '../../../programs/kernel/holds.ts';
import type { HeldThread } from '../../../programs/kernel/holds.ts';
import type { Inode, Volume } from '../../../programs/kernel/volume.ts';
import { programLimits } from '../../../programs/limits.ts';
import type { Blow, FaultAction, FaultPlace, FaultResult } from '../../file/faults.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { findPods } from '../pod-faults.ts';
import { toSeconds } from '../result.ts';
import { titleOf } from './strike.ts';

interface VolumeFile {
  readonly path: string;
  readonly volume: Volume;
  readonly inode: Inode;
}

interface Timeline {
  readonly warnings: string[];
  elapsedMs(): number;
  /** Warns that a fault found nothing to strike. */
  noteMiss(text: string, target: string): void;
  add(fault: FaultResult, source: string | undefined): void;
}

export interface ProgramFaults {
  /** With `onHeld`, a hold that no thread reaches gets no warning. */
  begin(blow: Blow, onHeld?: (held: HeldThread) => void): void;
}

const needs: Partial<Record<FaultAction, string>> = {
  hold: 'whose functions are known',
  damage: 'with such a file',
  disconnect: 'with an open connection',
};

export function describeHold({ thread, forMs, place, caller }: HeldThread): string {
  const isSameFile = caller.slice(caller.lastIndexOf(' in ')) === place.slice(place.lastIndexOf(' in '));
  const origin = isSameFile ? caller.slice(0, caller.lastIndexOf(' in ')) : caller;
  return `thread ${thread} stood for ${Math.round(forMs)} ms at ${place}${origin && `, after a call from ${origin}`}`;
}

export function createProgramFaults(
  cluster: AnyCluster,
  { warnings, elapsedMs, add, noteMiss }: Timeline,
): ProgramFaults {
  const { kernel, loop, events } = cluster;

  function report({ action, source }: Blow, pod: Pod, how: string, forMs: number): void {
    const target = titleOf(pod);
    const [from, to] = [toSeconds(elapsedMs()), toSeconds(elapsedMs() + forMs)];
    const detail = { by: undefined, how, target, pods: [pod], isUnseen: true };
    add({ action, target, nodes: [pod.spec.nodeName ?? ''], how, from, to }, source);
    events.emit('fault', [], 'begin', action, true, detail);
    loop.after(forMs, () => events.emit('fault', [], 'end', action, true, detail));
  }

  function hold(blow: Blow, pod: Pod, where: FaultPlace, onHeld?: (held: HeldThread) => void): void {
    const at = toSeconds(elapsedMs());
    const forMs = blow.forMs ?? 0;
    let hasHeld = false;
    const withdraw = kernel?.holds.request(pod.metadata.uid, {
      ...where,
      steps: where.steps ?? 0,
      forMs,
      onHeld(held) {
        hasHeld = true;
        onHeld?.(held);
        loop.after(0, () => report(blow, pod, `with thread ${held.thread} at ${held.place}`, forMs));
      },
    });
    cluster.after(programLimits.aimMsMax, () => {
      withdraw?.();
      if (!hasHeld && onHeld === undefined)
        warnings.push(`the hold at ${at} s found no thread at offset ${where.offset} of ${where.file} within a second`);
    });
  }

  function beginOn(blow: Blow, pod: Pod, onHeld?: (held: HeldThread) => void): boolean {
    if (blow.action === 'disconnect') {
      const hasStruck = kernel?.disconnect(pod.metadata.uid) === true;
      if (hasStruck) report(blow, pod, 'with a reset', 0);
      return hasStruck;
    }
    const random = createRandom(hash32(cluster.spec.seed, Math.round(elapsedMs()), hashText(pod.metadata.uid)));
    if (blow.action === 'hold') {
      const place = kernel?.holds.drawFunction(pod.metadata.uid, random);
      const where = blow.where ?? (place && { file: place.file, offset: place.offset, steps: drawSteps(random) });
      if (where !== undefined) hold(blow, pod, where, onHeld);
      return where !== undefined;
    }
    const where = blow.where ?? drawDamage(cluster, pod, random);
    if (where === undefined || !damageFile(cluster, pod, where)) return false;
    report(blow, pod, `byte ${where.offset} of ${where.file}`, 0);
    return true;
  }

  return {
    begin(blow, onHeld) {
      const struck = findPods(cluster, blow.targets)
        .flat()
        .filter((pod) => beginOn(blow, pod, onHeld));
      if (struck.length > 0 || onHeld !== undefined) return;
      const lack = needs[blow.action];
      const target = blow.targets.join(', ');
      noteMiss(`there was no running ${target} ${lack} to ${blow.action} at ${toSeconds(elapsedMs())} s`, target);
    },
  };
}

/** Those with data, on the volumes that the pod's running programs can write to. */
function filesOf({ kernel }: AnyCluster, { metadata }: Pod): VolumeFile[] {
  const own = (kernel?.programs() ?? []).filter(({ pod }) => pod.metadata.uid === metadata.uid);
  const mounts = own
    .flatMap((each) => each.mounts)
    .filter(({ isReadOnly, target }) => !isReadOnly && target.length > 0);
  return mounts.flatMap(({ disk: { volume }, target, inner }) => {
    const top = inner.reduce<Inode | undefined>((folder, name) => folder?.entries?.get(name), volume.root);
    const found = top === undefined ? [] : [{ path: `/${target.join('/')}`, volume, inode: top }];
    for (const { path, inode } of found)
      for (const [name, entry] of inode.entries ?? []) found.push({ path: `${path}/${name}`, volume, inode: entry });
    return found.filter(
      ({ inode }) => (inode.mode & constants.S_IFMT) === constants.S_IFREG && inode.contents.filledBytes > 0,
    );
  });
}

export function drawDamage(cluster: AnyCluster, pod: Pod, random: Random): FaultPlace | undefined {
  const files = filesOf(cluster, pod);
  const file = files[random.below(files.length)];
  return file && { file: file.path, offset: random.below(file.inode.contents.filledBytes) };
}

/** Inverts the byte, on the disk and in the page cache. Returns false if there is no such byte. */
function damageFile(cluster: AnyCluster, pod: Pod, { file, offset }: FaultPlace): boolean {
  const found = filesOf(cluster, pod).find(({ path }) => path === file);
  const [byte] = found?.inode.contents.read(offset, 1) ?? [];
  if (found === undefined || byte === undefined) return false;
  found.inode.contents.change(offset, Uint8Array.of(~byte), null);
  found.volume.announce(found.inode, offset);
  return true;
}
