// Plays a week of deletions. It judges that deleted data comes back whole unless its time was up or its room was needed,
// and that no write or claim fails for it.

import { get, list } from '../../../cluster/state/query.ts';
import { behaviourOf } from '../../../sim/world/ports/containers/behaviour.ts';
import { takeDown } from '../kept-volumes.ts';
import { createRows } from '../rows.ts';
import { demand } from '../violation.ts';
import { createCharts } from './charts.ts';
import { createDisks, mebibyte } from './disks.ts';
import { createPreviews } from './previews.ts';

const composed = 'shop/data';
const waitMsMax = 240_000;
const restMs = 12_000;

export function createDeletionWeek(week) {
  /** By NAMESPACE/NAME of its claim: where a running database has its volume. */
  const mounts = new Map();
  const sources = new Map();
  /** By claim. */
  const live = new Map();
  let cluster;
  let disks;
  let charts;
  let rows;
  let shoal;
  let file;
  let previews;
  let versions = 1;

  const hostOf = (number) => ({
    behaviourOf(spec) {
      sources.set(spec.pod.uid, spec.mounts?.find(({ target }) => target === '/data')?.source);
      const isSeed = spec.pod.namespace === 'shop' && spec.name !== 'db';
      return { ...behaviourOf(spec), ...(isSeed ? { exitAfterMs: 10 } : { servesAfterMs: 500 }) };
    },
    observe(what, { name, pod }) {
      if (name !== 'db') return;
      const claim = pod.namespace === 'shop' ? composed : `${pod.namespace}/${pod.name.split('-')[0]}`;
      if (what === 'started')
        mounts.set(claim, { node: cluster.world.machine(number), path: sources.get(pod.uid), pod });
      else if (mounts.get(claim)?.pod.uid === pod.uid) mounts.delete(claim);
    },
  });

  const volumeNamed = (name) => get(cluster.state(), `core/persistentvolumes//${name}`);
  const volumeAt = ({ path }) => /\/(?:replicated|volumes)\/([^/]+)/.exec(path)[1];
  const calm = () => cluster.within(waitMsMax, () => cluster.isCalm() && cluster.hasLeader());

  async function awaitPod(claim, check) {
    const runs = await cluster.within(waitMsMax, () => cluster.isCalm() && mounts.has(claim));
    const warnings = list(cluster.state(), 'core/events', claim.split('/')[0]).filter(({ type }) => type === 'Warning');
    demand(runs, check, `the pod of ${claim} has not started: ${warnings.at(-1)?.message}`);
    return mounts.get(claim);
  }

  /** Types a command again if a fault has disturbed it. */
  async function insist(line, isDone = () => false, grant = undefined) {
    const first = await shoal(line, grant);
    if (first.code === 0 || !(first.isDisturbed || !cluster.isCalm())) return first;
    await calm();
    return isDone() ? { ...first, code: 0 } : shoal(line, grant);
  }

  /** Resolves with the row, or with undefined if it may not have been stored. */
  const addRow = (mount) =>
    new Promise((resolve) =>
      rows.append(mount, {}, (ok) => cluster.loop.after(0, () => resolve(ok ? rows.all.at(-1) : undefined))),
    );

  async function install(step) {
    const { install: claim, storage, mebibytes, kind } = step;
    const fits = cluster.world.machines.every((machine) => disks.spareBytes(machine) >= mebibytes * mebibyte);
    if (live.has(claim) || !fits) return;
    if (claim === composed) {
      const volumes = [{ type: 'volume', source: 'data', target: '/data', volume: {} }];
      const data = { name: 'shop_data', 'x-shoal': { class: storage, size: `${mebibytes}Mi` } };
      file = { name: 'shop', services: { db: { image: 'shop/db:1', expose: ['5432'], volumes } }, volumes: { data } };
      demand((await insist('deploy --yes')).code === 0, 'deleted/refused-claim', 'the deployment has failed');
    } else await charts.install(step);
    const mount = await awaitPod(claim, 'deleted/refused-claim');
    const volume = volumeAt(mount);
    const row = await addRow(mount);
    // A preview's claim can't exceed its size, and has the row too.
    if (storage === 'local') await disks.write(mount.node, `/volumes/${volume}`, mebibytes - 64);
    live.set(claim, { claim, volume, kind, row, file, bytes: disks.bytesOf(volume) });
  }

  async function update({ isUndone, fault }) {
    const data = live.get(composed);
    if (data === undefined) return;
    const { db } = data.file.services;
    file = { ...data.file, services: { db: { ...db, image: `shop/db:${++versions}` } } };
    demand((await insist('deploy --yes')).code === 0, 'deleted/refused-point', 'the update has failed');
    // After a fault, the repeated command may have had nothing left to do.
    if (!isUndone || fault) return void (data.file = file);
    const later = await addRow(await awaitPod(composed, 'deleted/refused-point'));
    const { code } = await insist('deploy --rollback --data --yes --confirm shop');
    demand(code === 0, 'deleted/refused-restore', 'the rollback has failed');
    file = data.file;
    data.volume = volumeAt(await awaitPod(composed, 'deleted/refused-restore'));
    // A simulated restore brings back the rows, and not the bulk beside them.
    data.bytes = disks.bytesOf(data.volume);
    const restored = rows.contentsOf(volumeNamed(data.volume)).rows;
    const isRight = (data.row === undefined || restored.includes(data.row)) && !restored.includes(later);
    demand(isRight, 'deleted/not-whole', 'the rollback has not brought the data of its point');
  }

  async function preview({ preview: claim, way, ...step }) {
    const namespace = claim.split('/')[0];
    await previews.open(namespace, way);
    await install({ ...step, install: claim, kind: way === 'kept' ? 'plain' : 'preview' });
    await remove({ remove: claim, way: way === 'kept' ? 'uninstall' : way });
  }

  async function outwait() {
    const isClean = () => !disks.deleted.some(disks.remains);
    // Each hour takes a write, and a new leader begins one again.
    const isInTime = await cluster.within(1.25 * disks.lifetimeMs + 60_000, isClean);
    demand(isInTime, 'deleted/no-expiry', 'deleted data has outlasted its time');
  }

  async function remove({ remove: claim, way }) {
    if (!live.has(claim)) return;
    const namespace = claim.split('/')[0];
    const doomed = [...live.values()].filter((each) =>
      way === 'namespace' ? each.claim.startsWith(`${namespace}/`) : each.claim === claim,
    );
    // An ephemeral claim is another one each time that its pod is replaced.
    for (const each of doomed)
      if (each.kind === 'ephemeral' && mounts.has(each.claim)) each.volume = volumeAt(mounts.get(each.claim));
    for (const each of doomed) live.delete(each.claim);
    disks.deleted.push(...doomed.map((each) => ({ ...each, way, atMs: cluster.loop.now(), hasMadeRoom: false })));
    if (way === 'down') {
      const { code, said } = await insist(takeDown);
      const hasSaid = said.some(({ text }) => /kept until \d{4}|no room to keep it/.test(text));
      demand(code === 0, 'deleted/down', '`down -v` has failed');
      demand(
        hasSaid || !cluster.isCalm() || said.length < 3,
        'deleted/untold',
        "`down -v` has not told the data's fate",
      );
    } else if (way === 'close' || way === 'expire') await previews[way](namespace);
    else await charts.remove(way, claim, doomed[0].volume);
    const isGone = () =>
      doomed.every(({ volume }) => volumeNamed(volume) === null) &&
      get(cluster.state(), `core/namespaces//${namespace}`)?.metadata.deletionTimestamp === undefined &&
      !doomed.some((each) => mounts.has(each.claim));
    demand(await cluster.within(waitMsMax, isGone), 'deleted/lingers', `the volume of ${claim} has not gone`);
  }

  const newestOf = (claim) => disks.deleted.findLast((each) => each.claim === claim && disks.isOwed(each));

  async function bringBack(data) {
    const { claim, volume, row, bytes } = data;
    const isBound = () => get(cluster.state(), `core/persistentvolumeclaims/${claim}`)?.status.phase === 'Bound';
    const isOnly = disks.deleted.filter((each) => each.claim === claim && disks.remains(each)).length === 1;
    const isNamespaceGone = get(cluster.state(), 'core/namespaces//shop') === null;
    // A command that is cut short leaves the project locked, or a namespace into which nothing comes back unasked.
    const isByCompose = claim === composed && isOnly && !data.isAtRisk && (isNamespaceGone || data.way === 'down');
    const line = isByCompose ? 'compose data undelete' : `volume salvage ${claim} --from ${volume} --yes`;
    const { code } = await insist(line, isBound);
    if (code !== 0 && !disks.isOwed(data)) return;
    demand(code === 0, 'deleted/no-return', `${claim} has not come back`);
    disks.deleted.splice(disks.deleted.indexOf(data), 1);
    live.set(claim, data);
    if (claim === composed) {
      file = data.file;
      demand((await insist('deploy --yes')).code === 0, 'deleted/no-return', 'the deployment has failed');
    } else await charts.run(claim);
    const mount = await awaitPod(claim, 'deleted/no-return');
    const isWhole = row === undefined || rows.contentsOf(volumeNamed(volume)).rows.includes(row);
    demand(
      volumeAt(mount) === volume && isWhole && disks.bytesOf(volume) >= bytes,
      'deleted/not-whole',
      `${claim} has come back without all of its data`,
    );
  }

  async function prune(data) {
    const { atMs, volume } = data;
    data.isPruned = true;
    const { code } = await insist(`volume prune ${volume} --yes`, () => disks.bytesOf(volume) === 0);
    demand(
      code === 0 || cluster.loop.now() - atMs >= disks.lifetimeMs,
      'deleted/prune',
      `${data.claim} could not be erased`,
    );
  }

  async function carryOut(step) {
    const { machines } = cluster.world;
    const data = newestOf(step.back ?? step.prune);
    if (step.install) await install(step);
    if (step.remove) await remove(step);
    if (step.update) await update(step);
    if (step.preview) await preview(step);
    if (step.wait) await outwait();
    if (step.back && data && !live.has(step.back))
      await bringBack(Object.assign(data, { isAtRisk: Boolean(step.fault) }));
    if (step.prune && data) await prune(data);
    if (step.fill) await Promise.all(machines.map((machine) => disks.write(machine, '/host/logs', step.fill)));
    if (step.jump) cluster.advanceWallClocks(step.jump);
    if (!step.empty) return;
    for (const { storage } of machines)
      for (const path of storage.files.keys()) if (path.startsWith('/host/logs/')) storage.files.delete(path);
  }

  function strike({ kind, peer, ms }, log) {
    const { name } = cluster.world.machine(Math.min(peer, week.peers));
    log(kind === 'power' ? `! ${name} loses its power` : '! the leader is killed');
    if (kind === 'power') cluster.cutPower(name, ms);
    else cluster.killLeader(ms);
  }

  async function rest() {
    await calm();
    await cluster.within(waitMsMax, () => list(cluster.state(), 'core/nodes').every(isReady));
    await cluster.sleep(restMs);
    disks.judgeRest();
  }

  async function play(given, terminal, log) {
    cluster = given;
    disks = createDisks(cluster, week, log);
    charts = createCharts(cluster);
    rows = createRows(cluster);
    previews = createPreviews(cluster, insist);
    shoal = (line, grant) => terminal.run({ line, release: { file }, grant }, { onLock() {}, onFault() {} });
    await cluster.start();
    if (week.steps.some((step) => step.preview)) await previews.start();
    for (const step of week.steps) {
      log(`# ${JSON.stringify(step)}`);
      const fault = step.fault && cluster.sleep(step.fault.afterMs).then(() => strike(step.fault, log));
      await Promise.all([carryOut(step), fault]);
      await rest();
    }
    for (const claim of new Set(disks.deleted.map((each) => each.claim)))
      if (newestOf(claim) && !live.has(claim)) await bringBack(newestOf(claim));
  }

  return { hostOf, play };
}

const isReady = ({ status }) =>
  status.conditions.some(({ type, status: value }) => type === 'Ready' && value === 'True');
