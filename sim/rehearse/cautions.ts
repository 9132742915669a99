// What to know before acting on a rehearsal: advice that can't be given as a patch, or that no trial shows.

import { needsAnnotation } from '../../cluster/objects/kinds/needs.ts';
import { localDataAnnotation } from '../../cluster/objects/kinds/pod-data.ts';
import { impactsOn, isWeakness } from './report.ts';
import type { Findings } from './report.ts';
import type { Snapshot } from './snapshot.ts';

export function cautionsOf({ traits, platform }: Snapshot, { applications, trials }: Findings): string[] {
  return applications.flatMap(({ id, name, replicas, autoscaler, needs }) => {
    const { localData = [], isStateful = false, controller, tie, writesAlone, lacks } = traits[id] ?? {};
    const data = localData.find(({ isCertain }) => isCertain) ?? localData[0];
    const weaknesses = impactsOn(id, trials).filter(
      ({ outcome }) => isWeakness(outcome) && outcome.obstacle !== 'dependency',
    );
    const cautions = platform !== 'shoal' && traits[id]?.hidesVolume === true ? [hiddenVolumeCaution(name)] : [];
    if (data?.isCertain) {
      cautions.push(
        `${name} keeps its data in ${data.place}. ${data.staysOnNode ? 'A move to another node leaves it behind' : 'Any restart of its pod erases it'}:` +
          ' back it up first, then put it on a PersistentVolumeClaim.',
      );
    } else if (data !== undefined && weaknesses.length > 0) {
      cautions.push(
        `${name} gets no fix, because it may keep data in ${data.place}. If not, annotate it with ${localDataAnnotation}: disposable.`,
      );
    } else if (
      isStateful &&
      replicas === 1 &&
      weaknesses.some(({ outcome }) => outcome.downSeconds === null && outcome.obstacle !== 'quorum')
    ) {
      const onShoal =
        platform === 'shoal' ? ' A claim with storageClassName: replicated follows its pod to another node.' : '';
      cautions.push(
        `${name} holds data. A second replica helps only if the program itself replicates to it.${onShoal}`,
      );
    }
    if (weaknesses.length > 0 && cautions.length === 0) {
      if (tie !== undefined) cautions.push(`${name} gets no fix, because another node may lack ${tie}.`);
      else if (writesAlone !== undefined) {
        cautions.push(
          `${name} gets no patch, because a second pod, even during a rollout, would also write to its volume ${writesAlone}.`,
        );
      } else if (
        (isStateful || controller === 'ordinals') &&
        needs?.source === 'budget' &&
        needs.replicas >= replicas
      ) {
        cautions.push(
          `${name} has a budget that spares no replica. If it can lose one, say so with ${needsAnnotation}.`,
        );
      }
    }
    if (lacks !== undefined) cautions.push(`No new pod of ${name} can start: ${lacks}.`);
    if (autoscaler !== undefined && autoscaler.min < replicas) {
      cautions.push(
        `${name} is rehearsed with ${replicas} replicas, but its autoscaler may go down to ${autoscaler.min}.`,
      );
    }
    return cautions;
  });
}

const hiddenVolumeCaution = (name: string): string =>
  `${name} keeps its data in its image's VOLUME /var/lib/postgresql/data, which hides the volume mounted above it. ` +
  'Any restart of its container erases it: back it up first, then mount the volume at that path.';
