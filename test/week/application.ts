// Runs the shop's programs in the simulated containers, and tells what truly runs and what the volumes hold.
// While the site works it writes numbered rows, and so does every other service that has a volume.

import { hasPassword } from '../../cluster/objects/network/site.ts';
import { get, list } from '../../cluster/state/query.ts';
import { pointSummaries } from '../../cluster/state/backups/restore-points.ts';
import { isHelperPod } from '../../sim/world/check/facts/objects.ts';
import { behaviourOf } from '../../sim/world/ports/containers/behaviour.ts';
import { createRows } from './rows.ts';
import { answerOf, domains, flawOf, layoutOf, programOf, project, starts } from './shop.ts';

const rowMs = 500;
/** A program that can't run exits before it listens. */
const crashMs = 200;
const listenMs = 500;
const slowListenMs = 40_000;
const fadeMs = 20_000;
const migrationMs = 1_500;
/** A database whose write takes longer counts as down. */
const stuckMs = 5_000;
const servers = Object.keys(domains);

/** `releases` has every release that may run. */
export function createApplication(releases) {
  /** Each start of a migration. */
  const migrations = [];
  const mounts = new Map();
  const running = new Map();
  /** The pods whose program has exited because of its release, its data or its machine. */
  const crashed = new Set();
  /** By version: when `web` first started. */
  const firstStartMs = new Map();
  /** The containers of Jobs that were stopped before their time. */
  const killedJobs = [];
  const hasSite = layoutOf(releases[0]).sites > 0;
  let cluster;
  let rows;

  const releaseOf = (version) => releases.find((each) => each.version === version);
  const objects = (resource) => list(cluster.state(), resource, project);
  const containersOf = (service) => [...running.values()].filter(({ name }) => name === service);
  const later = (ms, work) => cluster.world.heap.at(cluster.world.heap.nowMs() + ms, work);

  /** A container has one write under way at most, and exits if that fails. */
  function append(container, fields, done = () => {}) {
    container.writingSinceMs = cluster.loop.now();
    rows.append(container, fields, (ok) => {
      container.writingSinceMs = undefined;
      if (!ok) later(0, () => exit(container, 1));
      done(ok);
    });
  }

  const exit = ({ key, node, id }, code) => running.has(key) && node.host.exit(id, code);
  const flawIn = ({ program, version }) =>
    servers.includes(program) ? flawOf(releaseOf(version), program) : undefined;
  const listenMsOf = (container) => (flawIn(container) === 'slow' ? slowListenMs : listenMs);
  const listening = (service) =>
    containersOf(service).findLast((each) => cluster.loop.now() - each.sinceMs >= listenMsOf(each));
  const hasDatabase = () =>
    containersOf('db').some(
      ({ pod, writingSinceMs = Infinity }) => !crashed.has(pod.uid) && cluster.loop.now() - writingSinceMs < stuckMs,
    );

  /** What each of the project's claims holds, by its name. */
  function data() {
    const entries = objects('core/persistentvolumeclaims').flatMap(({ metadata, spec }) => {
      const volume = get(cluster.state(), `core/persistentvolumes//${spec.volumeName}`);
      return volume === null || metadata.labels === undefined ? [] : [[metadata.name, rows.contentsOf(volume)]];
    });
    return Object.fromEntries(entries);
  }

  const database = () => data().data?.rows ?? [];

  /** What a visitor of this server gets. Null is no answer. */
  function status(server) {
    const container = listening(server);
    if (container === undefined) return 503;
    const release = releaseOf(container.version);
    const ageMs = cluster.loop.now() - firstStartMs.get(container.version);
    if (flawIn(container) === 'recovers' && ageMs < release.recoversAfterMs) return 502;
    const answer = answerOf(release, database(), server);
    return answer === 200 && !hasDatabase() ? 500 : answer;
  }

  function migrate(container) {
    const [db] = containersOf('db');
    const { migration } = releases.find((each) => each.migration?.schema === container.version);
    if (!running.has(container.key)) return;
    if (db === undefined) exit(container, 1);
    else if (db.writingSinceMs !== undefined) later(100, () => migrate(container));
    else if (database().some((row) => row.migration?.schema === migration.schema)) exit(container, 0);
    else append(db, { migration }, (ok) => exit(container, ok ? 0 : 1));
  }

  function canRun({ program, version, node }) {
    if (cluster.machines.named(node.name).breaks === program) return false;
    return servers.includes(program) ? starts(releaseOf(version), database(), program) : version !== 0;
  }

  function begin(container) {
    const { program, version, key, pod } = container;
    running.set(key, container);
    if (program === 'web' && !firstStartMs.has(version)) firstStartMs.set(version, container.sinceMs);
    if (program === 'migrate') {
      migrations.push({ schema: version, atMs: cluster.loop.now() });
      later(migrationMs, () => migrate(container));
    }
    crashed.delete(pod.uid);
    const works = canRun(container);
    if (works && flawIn(container) !== 'fades') return;
    crashed.add(pod.uid);
    later(works ? fadeMs : crashMs, () => exit(container, 1));
  }

  function end(key) {
    const container = running.get(key);
    running.delete(key);
    if (container?.program !== 'job') return;
    if (cluster.loop.now() - container.sinceMs < (container.version - 1) * 1_000) killedJobs.push(container);
  }

  const hostOf = (number) => ({
    behaviourOf(spec) {
      const plain = behaviourOf(spec);
      if (!spec.pod.namespace.startsWith(project) || isHelperPod(spec.pod.name)) return plain;
      if (isHelper(spec)) return { ...plain, exitAfterMs: 10 };
      if (spec.name === 'job') return { ...plain, exitAfterMs: programOf(spec.image).version * 1_000 };
      mounts.set(spec.pod.uid, spec.mounts?.find(({ target }) => target === '/data')?.source);
      return { ...plain, servesAfterMs: listenMsOf(programOf(spec.image)) };
    },
    observe(what, fact) {
      if (fact.pod.namespace !== project || isHelper(fact)) return;
      const key = `${number}/${fact.id}`;
      if (what !== 'started') return end(key);
      const place = { key, node: cluster.world.machine(number), path: mounts.get(fact.pod.uid) };
      begin({ ...fact, ...programOf(fact.image), ...place, sinceMs: cluster.loop.now() });
    },
  });

  /** A row of the database notes the releases that were taking orders, as `takenBy`. */
  function write() {
    const takenBy = servers.filter((each) => status(each) === 200).map((each) => listening(each).version);
    for (const container of running.values()) {
      if (container.path === undefined || container.writingSinceMs !== undefined) continue;
      if (cluster.snapshots.isPaused?.(container.node.name, container.id)) continue;
      if (container.name !== 'db') append(container, {});
      else if (takenBy.length > 0) append(container, { takenBy });
    }
    later(rowMs, write);
  }

  /** Whether the service runs, or would if its own program didn't keep exiting. */
  const runs = (service) =>
    containersOf(service).length > 0 ||
    objects('core/pods').some(({ metadata, spec }) => crashed.has(metadata.uid) && spec.containers[0].name === service);

  /** Whether the service does its job, and is not about to crash. */
  function isServing(service) {
    const container = listening(service);
    if (container === undefined || crashed.has(container.pod.uid)) return false;
    if (service === 'db') return hasDatabase();
    return !servers.includes(service) || status(service) === 200;
  }

  const isClosed = () => objects('networking.k8s.io/ingresses').filter(isWebs).some(hasPassword);

  /** The state of the project at this moment. */
  function look() {
    const deployments = objects('apps/deployments');
    const web = deployments.find(({ metadata }) => metadata.name === 'web');
    const version = web && programOf(web.spec.template.spec.containers[0].image).version;
    const contents = data();
    return {
      atMs: cluster.loop.now(),
      version,
      isRolledOut: containersOf('web').length > 0 && containersOf('web').every((each) => each.version === version),
      status: hasSite && !objects('networking.k8s.io/ingresses').some(isWebs) ? 404 : status('web'),
      isClosed: isClosed(),
      wanted: deployments.filter(({ spec }) => spec.replicas > 0).map(nameOf),
      serving: deployments.map(nameOf).filter(isServing),
      services: deployments.map(({ metadata }) => metadata.name),
      running: deployments.filter(({ metadata, spec }) => spec.replicas > 0 && runs(metadata.name)).map(nameOf),
      containers: [...running.values()].map(({ name }) => name),
      data: contents,
      points: pointSummaries(cluster.state(), project),
      /** Changes when a command changes a service or a volume. */
      digest: JSON.stringify([
        deployments.map(({ metadata }) => [metadata.uid, metadata.generation]),
        objects('batch/jobs').flatMap(({ metadata }) => (metadata.name === 'migrate' ? metadata.uid : [])),
        Object.values(contents).map(({ handle }) => handle),
      ]),
    };
  }

  /** The rows of every volume and stored restore point. */
  function copies() {
    const volumes = list(cluster.state(), 'core/persistentvolumes').map((volume) => rows.contentsOf(volume).rows);
    const stored = pointSummaries(cluster.state(), project)
      .filter(({ phase }) => phase === 'stored')
      .flatMap(({ parts }) =>
        parts.map(({ snapshot }) => cluster.snapshots.repository.get(snapshot?.id)?.blocks ?? []),
      );
    return [...volumes, ...stored.map(rows.rowsIn)];
  }

  function runOn(given) {
    cluster = given;
    rows = createRows(cluster);
    function statusAt(host) {
      const server = servers.find((each) => domains[each] === host);
      return server && status(server);
    }
    const { pages, broken } = cluster.world.visits;
    pages.get = (page) => {
      const [host, login] = page.split('/')[0].split('@').reverse();
      return host === domains.web && login === undefined && isClosed() ? 401 : statusAt(host);
    };
    broken.get = (host) => (statusAt(host) === null ? { error: 'timed out', wasConnected: true } : undefined);
    write();
  }

  const databaseNode = () => containersOf('db')[0]?.node.name;
  const problems = () => cluster.status()?.problems.map(({ reason }) => reason);
  return {
    hostOf,
    runOn,
    look,
    data,
    copies,
    releaseOf,
    databaseNode,
    problems,
    migrations,
    killedJobs,
    rows: () => rows.all,
  };
}

const nameOf = ({ metadata }) => metadata.name;
const isWebs = ({ spec }) => spec.rules.some(({ host }) => host === domains.web);

/** Whether it is one of the containers that copy an image's files into a new volume. */
const isHelper = ({ name, image }) => name === 'seed' || programOf(image).program === undefined;
