// Looks for data that Compose would give to a volume that is about to start empty in the cluster.

import { homedir, networkInterfaces } from 'node:os';
import { isAbsolute, resolve } from 'node:path';
import { listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject, Node } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { machineIds } from '../../../host/machine.ts';
import { MissingProgram } from '../../../host/run-program.ts';
import { succeed } from '../succeed.ts';
import { kinds } from '../live/installed.ts';
import { readLocal } from '../compose/local-files.ts';
import { listIfAllowed } from '../preflight/preflight.ts';
import { readReleases } from '../releases/release-store.ts';
import { deployedUnits } from '../releases/releases.ts';
import { claimsIn } from '../situation.ts';
import { isFolder } from '../surroundings.ts';
import { sourceAnnotation } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { isPlaceholder } from '../translate/folders.ts';
import { isBelow, spelled } from '../translate/paths.ts';
import { tieAdvice } from '../translate/placement.ts';
import type { Mount } from '../translate/project.ts';
import { workloadName } from '../translate/volumes.ts';

interface Origin {
  readonly project: string;
  readonly directory: string;
  /** With their sources as the file spells them. */
  readonly mounts?: () => Promise<readonly Mount[]>;
  /** Empty for a user who may not list them. */
  readonly nodes?: readonly Node[];
  /** A preview is meant to start empty, so only data that is seen is worth a question. */
  readonly isPreview?: boolean | undefined;
}

interface Finding {
  readonly isRisk: boolean;
  readonly text: string;
}

interface Search extends Origin {
  /** The node that this computer is, if any. */
  readonly node: Node | undefined;
  /** The claims of all projects. */
  readonly others: readonly KubeObject[];
  /** The claims that the project's deployments have used. A new one among them has been deleted. */
  readonly deployed: readonly string[];
  readonly docker: DockerQuery;
}

/** Resolves with the output, which is empty if there is no Docker. An error says why Docker can't tell. */
type DockerQuery = (...args: string[]) => Promise<string | Error>;

const nameAndProject = '--format={{.Name}} {{.Label "com.docker.compose.project"}}';
const serviceName = '--format={{.Label "com.docker.compose.service"}}';

/** Even a busy Docker answers these within seconds. */
const dockerTimeoutMs = 30_000;
/** How Docker's client says that nothing listens at the socket, before and since its release 29. */
const noDaemon = /Is the docker daemon running|if the daemon is running/i;

/**
 * A volume in the user's Docker is only a warning, since it is more often for development than the real one. On a node,
 * the project's own volume is likely the real one, unless the project has had that volume in the cluster before.
 */
export async function dataElsewhere(
  client: Client,
  newClaims: readonly Manifest[],
  origin: Origin,
): Promise<{ risks: string[]; warnings: string[] }> {
  if (newClaims.length === 0) return { risks: [], warnings: [] };
  const others = (await listIfAllowed(client, kinds.claim)) ?? [];
  const units = deployedUnits(await readReleases(client, newClaims[0]?.metadata.namespace ?? ''));
  const deployed = units.flatMap(({ workload }) => claimsIn(workload)).map(({ claim }) => claim);
  const node = origin.nodes?.find(isThisComputer);
  const search = { ...origin, node, others, deployed, docker: dockerQueryOn(node) };
  const findings: Finding[] = [];
  for (const claim of newClaims) findings.push(...(await findingsOn(claim, search)));
  return {
    risks: findings.filter(({ isRisk }) => isRisk).map(({ text }) => text),
    warnings: findings.filter(({ isRisk }) => !isRisk).map(({ text }) => text),
  };
}

async function findingsOn({ metadata }: Manifest, search: Search): Promise<Finding[]> {
  const { project, directory, others, docker } = search;
  const source = metadata.annotations?.[sourceAnnotation] ?? '';
  const [kind, name = ''] = source.split(/:(.*)/);
  const wasDeleted = search.deployed.includes(metadata.name);
  const starts = `the volume ${metadata.name} starts empty`;
  const advice = wasDeleted
    ? "the cluster's own volume was deleted, and that copy may be much older"
    : `\`shoal compose data import ${metadata.name}\` brings it`;
  const isDockersDataReal = !wasDeleted && search.node !== undefined;
  const twin = others.find((each) => each.metadata.annotations?.[sourceAnnotation] === source)?.metadata.namespace;

  function notChecked({ message }: Error): Finding[] {
    if (!isDockersDataReal || search.isPreview === true) return [];
    const [reason] = message.split('\n');
    return [
      risk(`${starts}, and this node's Docker may have its data; deploy again once \`docker ps\` works (${reason})`),
    ];
  }

  async function inFolder(fromProject: string): Promise<Finding[]> {
    const path = resolve(directory, fromProject);
    const files = readLocal(path, directory);
    if (typeof files === 'string' || !files.every(isPlaceholder))
      return [risk(`${starts}, without what ${spelled(fromProject)} holds here; ${advice}`)];
    if (wasDeleted || !(await mayBeOnServer(path, search))) return [];
    return [risk(`${starts}, without what ${path} may hold on a server; import the files there, or ${tieAdvice}`)];
  }

  if (kind === 'nfs') {
    if (twin === undefined) return [];
    return [risk(`the volume ${metadata.name} is the NFS export ${name}, whose files the project ${twin} uses too`)];
  }
  if (kind === 'folder') return inFolder(name);
  if (kind === 'volume') {
    const shared =
      twin === undefined
        ? []
        : [risk(`${starts}: the project ${twin} has the volume ${name}, and projects can't share one`)];
    const answer = await docker('volume', 'ls', nameAndProject, `--filter=name=${name}`);
    if (answer instanceof Error) return [...shared, ...notChecked(answer)];
    // The filter also matches longer names.
    const lines = answer.split('\n').map((line) => line.split(' '));
    const [found, owner] = lines.find(([each]) => each === name) ?? [];
    if (found === undefined) return shared;
    const text = `${starts}, without the data of your Docker's volume ${name}; ${advice}`;
    return [...shared, { isRisk: isDockersDataReal && owner === project, text }];
  }
  const [service = '', target] = name.split(/:(.*)/);
  const filters = [`--filter=label=com.docker.compose.project=${project}`, `--filter=volume=${target}`];
  const answer = await docker('ps', '--all', serviceName, ...filters);
  if (answer instanceof Error) return notChecked(answer);
  if (!workloadNamesOf(answer).includes(service)) return [];
  const text = `${starts}, without the data that ${service} has at ${target} in your Docker; ${advice}`;
  return [{ isRisk: isDockersDataReal, text }];
}

/**
 * A relative path moves with the project, but an absolute one, or one in `~`, names a folder of the machine for which the
 * file was written. With `x-shoal` on a mount, the file itself asks for a volume.
 */
async function mayBeOnServer(path: string, { directory, nodes = [], mounts, isPreview }: Origin): Promise<boolean> {
  // A container on the node has its boot ID but not its folders, so a missing folder proves nothing.
  const isSeenEmpty = nodes.length > 0 && nodes.every(isThisComputer) && isFolder(path);
  if (isPreview === true || isSeenEmpty || isBelow(path, directory)) return false;
  const all = await mounts?.().catch(() => undefined);
  if (all === undefined) return true;
  const own = all.filter(({ source = '' }) => {
    const expanded = source.replace(/^~/, homedir);
    return isAbsolute(expanded) && resolve(expanded) === path;
  });
  return own.length > 0 && !own.some((mount) => 'x-shoal' in mount);
}

const risk = (text: string): Finding => ({ isRisk: true, text });

/** Takes a line for each container, with the name of its service. */
function workloadNamesOf(lines: string): string[] {
  const services = lines.split('\n').filter(Boolean).sort();
  return services.map((service, index) => workloadName(service, index - services.indexOf(service)));
}

/** After one failure it asks no more, so that a hung Docker costs one timeout. */
function dockerQueryOn(node: Node | undefined): DockerQuery {
  let failure: Error | undefined;
  return async (...args) => {
    if (failure !== undefined) return failure;
    try {
      return (await succeed(['docker', ...args], { timeoutMs: dockerTimeoutMs })).output.trim();
    } catch (error) {
      const { message } = error as Error;
      const isAbsent = error instanceof MissingProgram || noDaemon.test(message);
      if (isAbsent && !shouldHaveDaemon(node)) return '';
      failure = error as Error;
      return failure;
    }
  };
}

/** A computer may have Docker's client alone. So may a container on a node, which has its boot ID but not its address. */
function shouldHaveDaemon(node: Node | undefined): boolean {
  if (!textAt(node, 'status.nodeInfo.containerRuntimeVersion').startsWith('docker:')) return false;
  const own = Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address));
  return listAt(node, 'status.addresses').some((each) => own.includes(textAt(each, 'address')));
}

/** Clones of a disk share a machine ID, but not a boot ID. */
function isThisComputer(node: Node): boolean {
  const { bootID } = machineIds();
  return bootID !== '' && textAt(node, 'status.nodeInfo.bootID') === bootID;
}
