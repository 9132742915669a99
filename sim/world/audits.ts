// Connects the audits to a world. They only look: a run with them and the same run without them have one hash.

import type { KubeObject } from '../../cluster/objects/types.ts';
import type { Audit, AuditContext, Commit, Drift, Edit, Finding, SimNode } from './check/audits/audit.ts';
import { auditFactories } from './check/audits/list.ts';
import { pastViews, viewOfState } from './check/facts/view.ts';
import type { Committed } from './check/checker.ts';
import type { Fault, FaultPlan } from './faults/plan.ts';
import { createAppends } from './appends.ts';
import { timeReach } from './reach.ts';
import type { Machine } from './machine.ts';
import type { World } from './world.ts';
import { stallsAgents } from './faults/throws.ts';

/** Returns a function that names what the audits still miss after the faults. */
export function startAudits(world: World, ...more: readonly Audit[]): () => Finding | null {
  const { heap, plan, report, checker } = world,
    { history } = checker,
    { nowMs } = heap;
  world.replication.reachableMs = timeReach(world);
  const known = new WeakMap<Machine, SimNode>();
  function nodeOf(machine: Machine): SimNode {
    if (!known.has(machine)) known.set(machine, simNode(world, machine));
    return known.get(machine) as SimNode;
  }
  const context: AuditContext = {
    plan,
    history,
    report,
    acme: world.acme,
    equipment: world.equipment,
    excuse: world.excuse,
    replication: world.replication,
    nowMs,
    nodes: () => world.machines.map(nodeOf),
    ...clocksOf(plan),
  };
  const audits = [...auditFactories.map((create) => create(context)), ...more],
    appends = createAppends(nowMs);
  const each = (tell: (audit: Audit) => void): void => audits.forEach(tell);

  world.observe({
    handled: ({ name }, life) => appends.handled(name, life),
    noted: appends.noted,
    runtimeCall: (machine, call) => each((audit) => audit.runtimeCall?.(nodeOf(machine), call)),
    container: (machine, what, container) => each((audit) => audit.container?.(nodeOf(machine), what, container)),
    probed: (machine, request, result) => each((audit) => audit.probed?.(nodeOf(machine), request, result)),
    volumeCall: (machine, call) => each((audit) => audit.volumeCall?.(nodeOf(machine), call)),
  });

  function commitOf({ entry, changes, seen }: Committed): Commit {
    const append = appends.take(entry);
    const bases: Commit['bases'] = () => pastViews(history, Math.max(seen ?? 0, append?.revision ?? 0));
    return {
      changes,
      bases,
      byLeader: seen !== null,
      term: entry.term,
      view: viewOfState(history.state),
      appendedMs: append?.atMs ?? nowMs(),
      wallMs: append?.wallMs ?? NaN,
      isPrompt: append?.isPrompt === true,
      of: <T extends KubeObject>(resource: string) =>
        changes
          .filter(({ key }) => key.startsWith(`${resource}/`))
          .map(({ type, object, previous }) => ({ type, object, before: previous }) as Edit<T>),
      justify(oracle, action, objection) {
        // Without the time of the decision, it can't be judged.
        if (!append?.isPrompt) return;
        let first: string | null = null;
        for (const view of bases()) {
          const why = objection(view);
          if (why === null) return;
          first ??= why;
        }
        if (first !== null) report(oracle, `${action} at revision ${entry.index}, but ${first}`);
      },
    };
  }
  checker.onCommit((committed) => {
    const commit = commitOf(committed);
    if (commit.changes.length > 0) each((audit) => audit.committed?.(commit));
  });

  /** By machine and audit: the present finding, since when it has been the same, and since when it has had no excuse. */
  let drifts = new Map<string, Drift & { readonly sinceMs: number; readonly tendedMs: number }>();
  function round(): void {
    each((audit) => audit.everySecond?.());
    const before = drifts;
    drifts = new Map();
    for (const machine of world.machines) {
      const { life, name } = machine;
      if (life === null || !nodeOf(machine).isRunning()) continue;
      audits.forEach((audit, at) => {
        const drift = audit.drift?.(nodeOf(machine), viewOfState(life.peer.state())),
          key = `${name}/${life.run}/${at}`;
        if (!drift) return;
        const last = before.get(key),
          sinceMs = last?.what === drift.what ? last.sinceMs : nowMs();
        const isStalled = plan.faults.some(
          (fault) => fault.kind === 'throws' && stallsAgents(fault, audit.agents ?? [], machine.number, nowMs()),
        );
        const excuse = isStalled ? 'agent-restarting' : drift.excuse;
        const lastExcuse = excuse || (last?.excuse ?? false);
        const tendedMs = excuse ? nowMs() + 1_000 : Math.max(sinceMs, last?.tendedMs ?? 0);
        drifts.set(key, { ...drift, excuse: lastExcuse, sinceMs, tendedMs });
        if (nowMs() - tendedMs > drift.toleratedMs) {
          report(drift.oracle, `on ${name}, for ${Math.round(nowMs() - sinceMs)} ms: ${drift.what}`);
        } else if (lastExcuse && nowMs() - sinceMs > drift.toleratedMs) world.excuse(lastExcuse);
      });
    }
    heap.at(nowMs() + 1_000, round);
  }
  heap.at(1_000, round);

  return () =>
    audits.reduce<Finding | null>(
      (found, audit) => found ?? audit.unsettled?.(viewOfState(history.state)) ?? null,
      null,
    );
}

export function clocksOf({ clocks, faults }: FaultPlan): Pick<AuditContext, 'drift' | 'hasTrueClocks'> {
  const rates = [...clocks, ...faults.filter((fault) => fault.kind === 'clock-rate')].map(
    ({ driftPpm }) => Math.abs(driftPpm) / 1e6,
  );
  const isSet = clocks.some(({ wallSkewMs }) => wallSkewMs !== 0) || faults.some(({ kind }) => kind === 'clock-jump');
  return { drift: Math.max(...rates), hasTrueClocks: !isSet && rates.every((rate) => rate === 0) };
}

function simNode({ plan, heap, paths, lan, throws }: World, machine: Machine): SimNode {
  const { name, host, storage, pressure, number } = machine;
  const hits = (fault: Fault): boolean => 'peer' in fault && fault.peer === number;
  return {
    name,
    host,
    storage,
    pressure,
    routes: machine.traffic.routes,
    networkPlan: machine.podNetwork.plan,
    get run() {
      return machine.runs + throws.inKubelet(number);
    },
    runOf: (pod) =>
      machine.runs + throws.inKubelet(number) + throws.inKubelet(number, `pod ${pod.namespace}/${pod.name}`),
    wasFenced: (container) => machine.watchdog.hasKilled(container),
    isWitness: number === plan.witnessPeer,
    get isWorker() {
      return machine.isWorker;
    },
    get lost() {
      return machine.lost;
    },
    get isGone() {
      return machine.lost || machine.replaced;
    },
    view: () => machine.life && viewOfState(machine.life.peer.state()),
    isRunning: () => machine.life?.paused === false && machine.life.peer.phase() === 'running',
    reaches: (other) => paths.carries(name, other),
    floatingIps: () => lan.heldBy(name),
    isReachedAt: (ip) => lan.reached(ip) === name,
    hasLeader: () => (machine.life?.peer.log().leader ?? null) !== null,
    suffered: (kinds, sinceMs) =>
      plan.faults.some(
        (fault) =>
          kinds.includes(fault.kind) &&
          hits(fault) &&
          fault.atMs <= heap.nowMs() &&
          fault.atMs + fault.forMs >= sinceMs,
      ),
  };
}
