// Refuses to let a node leave with the only copy of any data, and says what a forced leave gives up.

import { minCopiesAnnotation } from '../../../cluster/objects/kinds/replicated-class.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { leaveObstacle } from '../../../cluster/state/volumes/last-copies.ts';
import type { State } from '../../../cluster/state/state.ts';
import { localDataDependencies, replicaDependencies } from './data.ts';
import { podFileDependencies } from './pod-files.ts';
import { pushedImageDependencies } from './pushed-images.ts';

export interface LeaveConsent {
  /** Gives up every volume on the node, and waits for none. */
  readonly force: boolean;
  /** Gives up its local volumes. Replicated ones are still handed over. */
  readonly abandonLocalData: boolean;
}

const namesMax = 20;

/** Why the node may not leave. Null if nothing stands in the way that waiting wouldn't cure. */
export function leaveRefusal(state: State, name: string, { force, abandonLocalData }: LeaveConsent): string | null {
  const isHere = ({ node }: Dependency): boolean => node === name;
  const image = pushedImageDependencies(state).find(isHere);
  if (image !== undefined)
    return `it has the only reachable copy of ${namesOf([image])}; wait until \`shoal image list\` shows another, or remove the image`;
  if (force) return null;
  if (!abandonLocalData && localDataDependencies(state).some(isHere))
    return (
      `it holds the only copy of ${namesOf(onlyCopiesOn(state, name))}; while the node is up, replicate local claims ` +
      'with --move-claims or `shoal volume move`, or pass --force to give the data up'
    );
  const [files] = abandonLocalData ? [] : onlyCopiesOn(state, name).filter(({ volume }) => volume === undefined);
  if (files !== undefined) return `${files.message} ${files.fix} To give them up, pass --force`;
  const obstacle = leaveObstacle(state, name);
  if (obstacle?.passes !== false) return null;
  const refusal = `${obstacle.message}; bring back or add a node with room for a copy, or`;
  const lost = onlyCopiesOn(state, name).filter(({ kind }) => kind === 'last-copy');
  const { volume } = replicaDependencies(state).find(isHere) ?? {};
  if (lost.length > 0 || volume === undefined)
    return `${refusal} pass --force to give ${lost.length > 1 ? `up ${namesOf(lost)}` : 'this one up'}`;
  const annotate = `kubectl annotate --overwrite pv ${volume.name} ${minCopiesAnnotation}=${volume.copiesElsewhere}`;
  return `${refusal} lower the minimum with --lower-min-copies or \`${annotate}\`. After --force alone, writes would wait`;
}

/** Completes "NAME leaves the cluster". */
export function givenUpText(state: State, name: string): string {
  const lost = onlyCopiesOn(state, name);
  return lost.length === 0 ? '' : ` with the only copy of ${namesOf(lost)}`;
}

const onlyCopiesOn = (state: State, name: string): Dependency[] =>
  [...localDataDependencies(state), ...replicaDependencies(state), ...podFileDependencies(state, name)].filter(
    ({ node, kind }) => node === name && (kind === 'local-data' || kind === 'last-copy'),
  );

function namesOf(all: readonly Dependency[]): string {
  const names = all
    .slice(0, namesMax)
    .map(
      ({ kind, subject, volume }) =>
        `${kind === 'local-data' && !volume ? 'the files of ' : ''}${subject.replace('/', ' ')}`,
    );
  return names.join(', ') + (all.length > namesMax ? ` and ${all.length - namesMax} more` : '');
}
