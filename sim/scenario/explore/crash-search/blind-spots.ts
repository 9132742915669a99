// What the runs without a crash show that a search will miss. Where it would miss all of the data, it must not pass.

import { publishedPortsOf } from '../../../../cluster/objects/records/projects/test-template.ts';
import { changeOf, isLayer } from '../../../programs/recording/operations.ts';
import { BadInput } from '../../../world/artefact.ts';
import { addedWords, fits, quoted, wordsIn } from '../../runner/crash-trial/answers.ts';
import type { Course, PlayedPhase } from '../../runner/crash-trial/course.ts';
import { crashLimits } from '../../runner/crash-trial/limits.ts';
import { isLasting } from '../../runner/crash-trial/mounts.ts';
import { checkOf, keyOf } from '../../runner/crash-trial/services.ts';

const cutText = `the look prints more than ${crashLimits.answerCharactersMax / 1024} KiB, and only that much is compared`;
const cutAdvice = 'have it print less, such as only what the steps write';

/** Throws `BadInput` if the look can't see the steps' data, or if the upgrade loses that by itself. */
export function requireVisibleData(course: Course): void {
  if (isLookCut(course) && showsNoStep(course)) throw new BadInput(`${cutText}. No step shows there; ${cutAdvice}`);
  const loss = lossInUpgrade(course);
  if (loss?.isGrave)
    throw new BadInput(
      `the upgrade seems to lose the steps' data without any crash: ${loss.text}; ` +
        'check that both versions use the same volumes and paths, and that the look prints the data alike in both',
    );
}

export function* blindSpotWarnings(course: Course): Generator<string> {
  if (isLookCut(course)) yield `${cutText}; ${cutAdvice}`;
  const loss = lossInUpgrade(course);
  if (loss !== undefined) yield `the upgrade may lose data without any crash: ${loss.text}`;
  const upgrade = course.phases.find(({ kind }) => kind === 'upgrade');
  if (upgrade !== undefined && writersIn(course, upgrade).size === 0)
    yield 'the upgrade writes to no volume, so no migration was crashed';
  for (const service of unseenServices(course))
    yield `${service} has neither opened a port nor written to a volume, so it may not have started in time; give it a health check`;
}

export function showsNoStep({ phases }: Course): boolean {
  const steps = phases.filter(({ kind }) => kind === 'step');
  return steps.length > 0 && steps.every(({ answer }) => fits(answer, phases[0]?.answer ?? answer));
}

const isLookCut = ({ phases }: Course): boolean => phases.some(({ answer }) => answer.isCut === true);

function lossInUpgrade({ phases }: Course): { isGrave: boolean; text: string } | undefined {
  const [first, before, after] = [phases[0]?.answer, phases.at(-2)?.answer, phases.at(-1)?.answer];
  if (phases.at(-1)?.kind !== 'upgrade' || !first || !before?.isOk || !after) return undefined;
  const { lost, kept } = addedWords(first, before, after);
  const goesBack = !fits(before, after) && phases.slice(0, -2).some(({ answer }) => fits(answer, after));
  if (lost.length === 0 && !goesBack) return undefined;
  // What is kept may be only the look's labels. A migration may rename those, or change a number or a flag.
  const inSteps = new Set(phases.flatMap(({ action }) => wordsIn(action?.text ?? '')));
  const isShorter = wordsIn(after.text).length < wordsIn(before.text).length;
  const isLabel = (word: string): boolean => ['":', ':', '='].some((end) => before.text.includes(word + end));
  const isText = (word: string): boolean => /\p{L}{3}/u.test(word) && !/^(true|false|null)$/.test(word);
  const wordsBefore = new Set(wordsIn(before.text));
  const mayRename = wordsIn(after.text).some((word) => !wordsBefore.has(word));
  const isData = (word: string): boolean => (isLabel(word) ? isShorter && !mayRename : isShorter || isText(word));
  const written = lost.find((word) => inSteps.has(word) && isData(word));
  const lack = written === undefined ? '' : `, which lacks "${written}"`;
  const text = `the look shows ${quoted(before, after)} before it, but ${quoted(after, before)} after it${lack}`;
  return { isGrave: kept.length === 0 || written !== undefined || goesBack, text };
}

/** The uids of the pods that change a volume there. */
function writersIn({ operations }: Course, { from, to }: Pick<PlayedPhase, 'from' | 'to'>): Set<string> {
  const onVolumes = operations.slice(from, to).filter(({ volume }) => !isLayer(volume));
  return new Set(onVolumes.flatMap((each) => changeOf(each)?.pod.uid ?? []));
}

/** Those that should serve or store something, but have given no sign of either. */
function unseenServices(course: Course): Set<string> {
  const writers = writersIn(course, { from: 0, to: course.operations.length });
  const unseen = new Set<string>();
  for (const [{ pods }, { ports, ending }] of course.habits) {
    for (const { service, role, pod, containers } of pods) {
      const { uid } = pod.metadata;
      const isShown = containers.some((own) => checkOf({ own }) !== undefined || ending.has(keyOf({ own })));
      if (role !== 'service' || isShown || writers.has(uid) || ports.get(uid)?.length !== 0) continue;
      const hasVolume = containers.some(({ sources }) => sources.values().some(isLasting));
      if (hasVolume || publishedPortsOf(pod).length > 0) unseen.add(service);
    }
  }
  return unseen;
}
