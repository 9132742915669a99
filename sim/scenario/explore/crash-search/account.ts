// What a search for crash states reports. This is also its JSON output.

import { isMarked } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { mayExitAnnotation } from '../../../../cluster/objects/records/projects/test-template.ts';
import { isRefusal, wholeFirstStart } from '../../runner/crash-trial/acceptance.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import { crashText } from '../../runner/crash-trial/description.ts';
import { scratchWarnings } from '../../runner/crash-trial/scratch-files.ts';
import { checkOf, keyOf } from '../../runner/crash-trial/services.ts';
import { phaseOf, unorderedAt } from '../../runner/crash-trial/trial.ts';
import type { Damage, Symptom } from '../../runner/crash-trial/trial.ts';
import { counted } from '../../runner/explain/phrases.ts';
import { blindSpotWarnings, showsNoStep } from './blind-spots.ts';
import type { Cause, Reach, Severity, Window } from './causes.ts';
import type { CoverageAccount } from './coverage.ts';
import { differsOnDocker } from './plan.ts';
import type { Trials } from './trials.ts';

export interface CrashAccount {
  /** All that the recording allows. Many of them have the same files. */
  readonly states: number;
  /** Those that were judged, have the files of one that was, or lie within a finding's window. */
  readonly covered: number;
  /** Of a compose project: how many of those restart as on Docker, or `all` if that is no different from a failover. */
  readonly onDocker?: number | 'all';
  readonly coverage?: CoverageAccount;
  /** The restarts, which include the second crashes and the search for causes. */
  readonly tried: number;
  readonly secondCrashes: number;
  /** Those of which a state was covered, such as "the first start" and "3 steps". */
  readonly phases: readonly string[];
  /** By service, how it was seen to be up. */
  readonly judgedBy: Readonly<Record<string, string>>;
  /** Those that hit an application in use come first. */
  readonly findings: readonly CrashFinding[];
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  /** Why no state was tried. */
  readonly obstacle?: string;
}

export interface CrashFinding extends Pick<Damage, 'symptom' | 'text' | 'said' | 'logged'> {
  /** Its place among the command's findings. */
  readonly index: number;
  readonly phase: string;
  /** The step, if it is one. */
  readonly step?: string;
  readonly crash: string;
  readonly file: string;
  readonly needs: Severity;
  /** Only a compose project has it. */
  readonly reach?: Reach;
  /** If it takes Docker: what that does otherwise than a failover. */
  readonly dockerCause?: 'kept files' | 'start order';
  readonly window: Window;
  readonly states: number;
}

export interface Group extends Cause {
  /** Its place among the command's findings, once it is one. */
  index?: number;
  states: number;
}

export interface Tally {
  listed: number;
  covered: number;
  coveredOnDocker: number;
  secondCrashes: number;
  /** How many kinds of states there are, and those of which one was covered. */
  kinds: number;
  readonly coveredKinds: Set<string>;
  /** The indexes of the phases of which a state was covered. */
  readonly coveredPhases: Set<number>;
  /** The uids of the pods that came back only at a later start. */
  readonly restarted: Set<string>;
  readonly groups: Group[];
  /** The damage that isn't a finding, because it isn't required not to be, or by the text that accepts it. */
  readonly remarks: Map<Symptom, Remark>;
  readonly accepted: Map<string, Remark>;
  /** Of the first damage that has one, whether or not it is a finding. */
  changedBoundFile?: string | undefined;
}

/** The first example, and how many states have it. */
export interface Remark {
  readonly states: number;
  /** Those of them in which the look showed no data. */
  readonly unchecked: number;
  readonly damage: Damage;
  readonly crash: string;
}

export function accountOf(trials: Trials | undefined, tally: Tally, obstacle: string | undefined): CrashAccount {
  const { listed: states, covered, secondCrashes } = tally;
  const counts = { states, covered, tried: trials?.count ?? 0, secondCrashes, ...(obstacle && { obstacle }) };
  if (trials === undefined) return { ...counts, phases: [], judgedBy: {}, findings: [], notes: [], warnings: [] };
  const { course, unjudged, firstObstacle } = trials;
  const findings = tally.groups.flatMap((group) =>
    group.index === undefined ? [] : findingOf(course, group, group.index),
  );
  return {
    ...counts,
    phases: phaseNames(course.phases.filter((_, index) => tally.coveredPhases.has(index))),
    ...(course.subject.recordsLayers && { onDocker: differsOnDocker(course) ? tally.coveredOnDocker : 'all' }),
    judgedBy: judgedBy(course),
    findings: findings.sort((a, b) => a.index - b.index),
    notes: [
      ...acceptanceAdvice(course, tally),
      ...acceptanceNotes(course, tally),
      ...filledMountNotes(tally),
      ...remarkNotes(tally),
      ...restartNotes(course, tally),
      ...watchNotes(trials),
      ...(obstacle === undefined ? gapNotes(course, tally) : []),
    ],
    warnings: [
      ...course.warnings,
      ...sameImageWarnings(course),
      ...scratchWarnings(course),
      ...blindSpotWarnings(course),
      ...(unjudged > 0 ? [`${unjudged} of the states were not judged, the first ${firstObstacle}`] : []),
    ],
  };
}

function findingOf(course: Course, group: Group, index: number): CrashFinding {
  const { example, file, needs, reach, window, states } = group;
  const { title, action } = phaseOf(course, example.crash);
  const crash = crashText(course, example.crash);
  const { symptom, text, said, logged } = example.damage as Damage;
  const dockerCause = unorderedAt(course, example.crash).length > 0 ? 'start order' : 'kept files';
  return {
    index,
    symptom,
    text,
    said,
    ...(logged && { logged }),
    phase: title,
    ...(action && { step: action.text }),
    crash,
    file,
    needs,
    ...(course.subject.recordsLayers && { reach }),
    ...(reach.failover === false && { dockerCause }),
    window,
    states,
  };
}

function phaseNames(phases: Course['phases']): string[] {
  const steps = phases.filter(({ kind }) => kind === 'step').length;
  return [...new Set(phases.map(({ kind, title }) => (kind === 'step' ? counted(steps, 'step') : title)))];
}

function judgedBy({ habits, subject }: Course): Record<string, string> {
  const ways: Record<string, string> = {};
  for (const [{ pods }, { ports, ending }] of habits) {
    for (const { service, role, pod, containers } of pods.filter((each) => each.role !== 'seed')) {
      const open = ports.get(pod.metadata.uid) ?? [];
      const ends = role === 'job' || containers.every((own) => ending.has(keyOf({ own })));
      if (service === subject.suite || ends) ways[service] = 'its exit code';
      else if (containers.some((own) => isHealthCheck(checkOf({ own }), subject))) ways[service] = 'its health check';
      else if (open.length > 0) ways[service] = `staying up, and listening on ${open.join(' and ')}`;
      else ways[service] = 'staying up alone, since it has no health check and no port';
    }
  }
  return ways;
}

/** Compose has no checks of a port, so such a probe is only Shoal's stand-in for a missing check. */
const isHealthCheck = (check: ReturnType<typeof checkOf>, { isAsUnderDocker }: Course['subject']): boolean =>
  check !== undefined && !(isAsUnderDocker && check.tcpSocket !== undefined);

/** Most compose projects have a database, and the usual images of those have findings of their own. */
function* acceptanceAdvice({ subject }: Course, { groups }: Tally): Generator<string> {
  if (!subject.isAsUnderDocker) return;
  const damages = groups.flatMap(({ index, example }) => (index === undefined ? [] : (example.damage ?? [])));
  if (damages.some((each) => !each.isCuredByNewVolumes && isRefusal(each) && each.said !== ''))
    yield "if a finding isn't yours to fix, as in a database's image, pass --accept with a part of what the program said";
  if (damages.some(({ isCuredByNewVolumes }) => isCuredByNewVolumes))
    yield `deleting the new volumes cures such a finding of the first start; to pass in spite of all those, add --accept '${wholeFirstStart}'`;
}

function filledMountNotes({ changedBoundFile: file }: Tally): string[] {
  if (file === undefined) return [];
  return [
    `--accept '${wholeFirstStart}' covers no finding after the change to ${file}, since its bind mount came with files. ` +
      'If that is only a log or a cache, mount a volume over its folder',
  ];
}

function acceptanceNotes({ subject }: Course, { accepted }: Tally): string[] {
  return subject.accepted.map((text) => {
    const example = accepted.get(text);
    if (example === undefined) return `no state that was tried has the accepted finding "${text}"`;
    const { states, unchecked, damage, crash } = example;
    const which = unchecked === states ? 'whose data' : `in ${unchecked} of which the data`;
    const hidden = unchecked === 0 ? '' : `, ${which} was not checked`;
    return `the accepted finding "${text}" is in ${counted(states, 'state')}${hidden}. For example, following ${crash}, ${damage.text}`;
  });
}

function remarkNotes({ remarks }: Tally): string[] {
  return [...remarks].map(([symptom, { states, damage, crash }]) => {
    const [what, guarantee] =
      symptom === 'lost step'
        ? ['a step that had returned is lost', 'durability']
        : ['a step is half done', 'atomicity'];
    return (
      `in ${states} of the states, ${what}, which is a finding only with --require ${guarantee}. ` +
      `For example, following ${crash}, the look shows ${damage.said}`
    );
  });
}

/** Two checkouts with one `image` or one project's name share whatever was built last. */
function sameImageWarnings({ subject: { phases } }: Course): string[] {
  const versions = phases.filter(({ kind }) => kind === 'first start' || kind === 'upgrade');
  const [before, after] = versions.map(({ project: { pods, linux } }) => {
    const containers = pods.flatMap(({ role, containers: own }) => (role === 'seed' ? [] : own));
    return new Set(containers.map(({ spec }) => linux.images.get(spec.image)?.digest));
  });
  if (before === undefined || after === undefined || [...after].some((digest) => !before.has(digest))) return [];
  return [
    'the upgrade has the same images as the first version, so at most its settings and bind mounts differ. ' +
      'Shoal builds nothing: build each version under its own image name',
  ];
}

function watchNotes({ unwatched: { size } }: Trials): string[] {
  return size === 0 ? [] : [`the search ended before it had watched ${size} of the recoveries for a late failure`];
}

function restartNotes({ subject, restarted: inCleanRuns }: Course, { restarted }: Tally): string[] {
  if (!subject.isAsUnderDocker) return [];
  const uids = new Set([...inCleanRuns, ...restarted]);
  const withoutPolicy = subject.phases
    .flatMap(({ project }) => project.pods)
    .filter(({ pod, role }) => uids.has(pod.metadata.uid) && role === 'service' && !isMarked(pod, mayExitAnnotation));
  return [...new Set(withoutPolicy.map(({ service }) => service))].map((service) => {
    const what = withoutPolicy.some((each) => each.service === service && inCleanRuns.includes(each.pod.metadata.uid))
      ? `even without a crash, ${service} comes up`
      : `after some crashes, ${service} comes back`;
    return `${what} only at a later start. Shoal restarts it, but Docker needs a \`restart\` policy for that`;
  });
}

function* gapNotes(course: Course, { groups, kinds, coveredKinds }: Tally): Generator<string> {
  const { subject, phases, mapsFiles } = course;
  const steps = phases.filter(({ kind }) => kind === 'step');
  const leftOut = [...new Set(phases.flatMap(({ project }) => project.leftOut))];
  if (coveredKinds.size < kinds)
    yield `the search reached only ${coveredKinds.size} of ${kinds} kinds of states, so a longer one may find more`;
  if (steps.length === 0) yield "nothing used the application; add --step 'SERVICE: COMMAND'";
  if (subject.looks.length === 0) yield "nobody looked at the data; add --look 'SERVICE: COMMAND'";
  else if (showsNoStep(course)) yield 'the look shows the same after every step, so it may not see their data';
  if (leftOut.length > 0) yield `crash states were tried without ${leftOut.join(', ')}, since only images run in them`;
  if (mapsFiles && groups.some(({ needs }) => needs === 'kill'))
    yield 'a program maps files into its memory, and its stores are recorded late, so what is called a kill may take a power cut';
}
