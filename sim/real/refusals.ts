// What a scenario may ask of the simulator, but not of real hosts.

import type { YamlPath } from '../../cluster/objects/values/yaml.ts';
import { isProgramAction } from '../scenario/file/faults.ts';
import type { Blow } from '../scenario/file/faults.ts';
import type { Scenario } from '../scenario/file/load.ts';
import { nodeGroup } from '../scenario/file/nodes.ts';
import { isPodTarget } from '../scenario/file/pod-target.ts';
import { BadInput } from '../world/artefact.ts';
import { allFaults } from './all-faults.ts';

type Refusal = readonly [path: YamlPath, why: string];

const noClock = "all hosts share this computer's clock";
const noTraffic = 'it changes modelled traffic';
const refusedEffects: Readonly<Record<string, string>> = {
  clockAhead: noClock,
  clockBehind: noClock,
  slowdown: noTraffic,
  errors: noTraffic,
  diskLatency: 'real disks are as fast as this computer',
  failedSyncs: "the hosts' disks don't fail",
  failedPulls: 'the hosts pull no images',
  failedStarts: 'use "crash" instead',
  pressure: "the hosts share this computer's memory and processes",
  engine: 'use "pause" or "crash" instead',
};

const imageModel = ['pull', 'startup', 'run', 'crashAfter', 'memory'] as const;

/** Throws `BadInput` that names every such field. */
export function refuseUnreal(scenario: Scenario): void {
  const refusals = [...inCluster(scenario), ...inWorkload(scenario), ...inImages(scenario), ...inFaults(scenario)];
  const lines = refusals.map(([path, why]) => `${scenario.locate(path)}: not supported with --real: ${why}`);
  if (lines.length > 0) throw new BadInput([...new Set(lines)].join('\n'));
}

/** For the fields that only describe what real containers do by themselves. */
export function notesOnIgnored({ images, exec, bootMs, dateMs }: Scenario): string[] {
  const fields = imageModel.filter((field) => images.some((rule) => rule[field] !== undefined));
  return [
    ...(fields.length === 0
      ? []
      : [`real images behave as they do, so these fields are ignored: ${fields.join(', ')}`]),
    ...(bootMs === undefined ? [] : ['real hosts take their own time to boot, so "bootTime" is ignored']),
    ...(dateMs === undefined ? [] : [`${noClock}, so "date" is ignored`]),
    ...(exec.length === 0 ? [] : ['commands really run, so "exec" is ignored']),
  ];
}

function* inCluster(scenario: Scenario): Generator<Refusal> {
  if (scenario.hasNoCluster || scenario.crashStates?.state)
    yield [['crashStates'], 'start the real program on the files from --copy-to instead'];
  const { platform, standIns, traffic, controllers, operator, scheduler, nodes, laterNodes = [] } = scenario;
  if (platform === 'kubernetes') yield [['platform'], 'the hosts run Shoal'];
  else if (standIns) yield [['standIns'], 'add the real objects to the manifests'];
  if (scenario.fileSystem === 'posix') yield [['fileSystem'], 'the hosts use ext4'];
  if (scenario.testTemplate !== undefined)
    yield [[scenario.suite ? 'exitCodeFrom' : 'testTemplate'], 'use --run-images'];
  if (scenario.containerFiles === 'docker' && scenario.testTemplate === undefined)
    yield [['containerFiles'], 'the hosts run Shoal, whose containers start afresh'];
  if (traffic !== undefined) yield [['traffic'], 'send requests from a pod'];
  if (controllers.length > 0 || operator !== undefined) yield [['controllers'], 'run a controller as a pod'];
  if (typeof scheduler === 'object') yield [['scheduler'], 'only the name of a built-in policy works'];
  const usual = nodeGroup.parse({});
  for (const { group, capacity } of [...nodes, ...laterNodes]) {
    const [resource] = Object.keys(capacity.extended ?? {});
    if (resource !== undefined) yield [['nodes'], `the group ${group} can't have the resource ${resource}`];
    if (capacity.pods !== usual.pods) yield [['nodes'], `the group ${group} can't set "pods"`];
  }
}

function* inWorkload({ workload }: Scenario): Generator<Refusal> {
  if (workload !== undefined) yield [['workload'], 'use --run-images, or send requests from a pod'];
}

function* inImages({ images }: Scenario): Generator<Refusal> {
  for (const [i, { image, executable }] of images.entries()) {
    if (image !== undefined) yield [['images', i, 'image'], 'load it into Docker, and remove this field'];
    if (executable !== undefined) yield [['images', i, 'executable'], 'build an image of it'];
  }
}

function* inFaults(scenario: Scenario): Generator<Refusal> {
  if (scenario.chaos !== undefined) yield [['chaos'], "only the simulator sees a program's calls; list the faults"];
  for (const { fault, path } of allFaults(scenario)) yield* inFault(fault, path);
}

function* inFault(fault: Blow, path: YamlPath): Generator<Refusal> {
  const { action, by = {}, targets, apartFrom, direction, aim = 'none', inPlace } = fault;
  if (inPlace)
    yield [[...path, 'inPlace'], 'only the simulator restarts programs without the kubelet; remove this field'];
  if (isProgramAction(action)) yield [[...path, action], 'only simulated programs can get this fault'];
  if (aim !== 'none') yield [[...path, 'aim'], "only the simulator sees a program's calls; remove this field"];
  for (const effect of Object.keys(by)) {
    const why = refusedEffects[effect];
    if (why !== undefined) yield [[...path, 'by', effect], why];
  }
  if (by.disk !== undefined && targets.some(isPodTarget))
    yield [[...path, 'by', 'disk'], "pods share their node's disk; name the node"];
  if (by.latency !== undefined && targets.some(isPodTarget) && (apartFrom ?? direction) !== undefined)
    yield [[...path, 'by', 'latency'], 'all packets of a pod are delayed alike; remove "from" and "direction"'];
}
