// A container's life on its node: when it is probed, why it may be stopped, and how soon it restarts (docs/guides/pods.md).

import { objectKey } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Container, Pod } from '../../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import type { ProbeRequest } from '../../../../cluster/ports/probes.ts';
import { isActive } from '../facts/phases.ts';
import { versionsSince } from '../facts/seen.ts';
import { firstFinding, lasting } from './audit.ts';
import { usesReplicatedClaim } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { Audit, AuditContext, SimNode } from './audit.ts';
import { resourcesOf } from './container-specs.ts';
import { followServiceReturns } from './service-returns.ts';
import { wrongEviction } from './evictions.ts';
import { allContainers, conditionOf, deployedAs, nameOf, podOf } from '../facts/objects.ts';
import { handlerOf, kindOf, record } from './probe-log.ts';
import type { HandlerKind, Streak } from './probe-log.ts';

interface Life {
  readonly fact: ContainerFact;
  readonly node: string;
  readonly run: number;
  readonly startedMs: number;
  readonly streaks: Map<HandlerKind, Streak>;
  /** Restarts in a row before this one, in the same sandbox and under the same run of the peer. */
  restarts: number;
  endedMs: number | null;
  isStopping: boolean;
}

/** These make a peer time out on a probe whose result is known here. */
const stalls = ['pause', 'hung-engine'] as const;

/** For this long after it starts, an unready container from `shoal deploy` is probed every second. */
const deployedStartMs = 300_000;
/** For this long, its port may be probed ten times a second. */
const quickStartMs = 5_000;

export function auditContainerLives(context: AuditContext): Audit {
  const { report, excuse, nowMs, drift, hasTrueClocks, history, plan } = context;
  /** By container id, and the latest by pod uid and container name. */
  const lives = new Map<string, Life>(),
    latest = new Map<string, Life>();
  /** When each pod was bound, by uid. */
  const firstSeenMs = new Map<string, number>();

  /** The peer process that started each probe. After a restart, the peer never gets that probe's result. */
  const probingRuns = new WeakMap<ProbeRequest, number>();
  const returns = followServiceReturns();

  /** The shortest and the longest time from one probe to the next, in seconds. */
  function periodsOf(pod: Pod, life: Life, kind: HandlerKind, streak: Streak, own: number): [number, number] {
    if (kind !== 'readinessProbe') return [own, own];
    const isEager = streak.failures > 0 && !streak.hasPassed;
    const isDeployedAndUnready = deployedAs(pod) !== undefined && streak.verdict !== 'passing';
    const ageMs = streak.lastMs - life.startedMs;
    const mayBeYoung = !hasTrueClocks || ageMs < deployedStartMs / (1 - drift) + 1_000;
    const isYoung = hasTrueClocks && ageMs < deployedStartMs / (1 + drift) - 1_000;
    // Require a probe every second only if the container is certainly unready. A restarted peer has forgotten the
    // probe's results, and trusts the pod's status.
    const isSure = streak.verdict === 'failing' || !streak.hasPassed;
    const triesPort = allContainers(pod).some((each) => each.name === life.fact.name && each.readinessProbe?.tcpSocket);
    const mayBeNew = !hasTrueClocks || ageMs < quickStartMs / (1 - drift) + 1_000;
    const shortest = isEager || (isDeployedAndUnready && mayBeYoung) ? 1 : own;
    return [
      isDeployedAndUnready && triesPort && mayBeNew ? 0.1 : shortest,
      isDeployedAndUnready && isYoung && isSure ? 1 : own,
    ];
  }

  function specOf(node: SimNode, { pod: identity, name }: ContainerFact): readonly [Pod, Container] | readonly [] {
    const pod = podOf(node.view(), identity),
      container = pod && allContainers(pod).find((each) => each.name === name);
    return pod && container ? [pod, container] : [];
  }

  function mistimedProbe(
    node: SimNode,
    life: Life,
    [pod, container]: readonly [Pod, Container],
    kind: HandlerKind,
    streak: Streak,
  ): string | null {
    const { periodSeconds = 10, initialDelaySeconds = 0, failureThreshold = 3 } = handlerOf(container, kind) ?? {};
    const sinceLastMs = nowMs() - streak.lastMs,
      ageMs = nowMs() - life.startedMs;
    if (kind !== 'readinessProbe' && streak.failures >= failureThreshold) {
      return `after ${streak.failures} failures in a row, which should have restarted the container`;
    }
    if (kind !== 'startupProbe' && container.startupProbe && !life.streaks.get('startupProbe')?.hasPassed) {
      return 'before its startup probe has passed';
    }
    if (ageMs < initialDelaySeconds * 1_000 * (1 - drift) - 50) {
      if (hasTrueClocks) return `${Math.round(ageMs)} ms after its start; expected a delay of ${initialDelaySeconds} s`;
      excuse('wrong-clock');
    }
    const [shortest, longest] = periodsOf(pod, life, kind, streak, periodSeconds);
    if (sinceLastMs < (shortest * 1_000) / (1 + drift) - 50 && node.runOf(life.fact.pod) === life.run) {
      return `${Math.round(sinceLastMs)} ms after the last one; expected a period of ${periodSeconds} s`;
    }
    const { timeoutSeconds = 1 } = handlerOf(container, kind) ?? {};
    const isLate =
      sinceLastMs < Infinity && sinceLastMs > (Math.max(longest, timeoutSeconds) * 1_000) / (1 - drift) + 500;
    return isLate && node.host.inspect().sandboxes.some(({ id, running }) => id === life.fact.sandbox && running)
      ? `${Math.round(sinceLastMs)} ms after the last one; expected a period of ${longest} s`
      : null;
  }

  /** A later version of the pod has another image, or a resize that asks for a restart. */
  function isOutdated({ fact }: Life, pod: Pod): boolean {
    return [pod, ...versionsSince(history, objectKey(resources.pods, fact.pod.namespace, fact.pod.name), 0)].some(
      (version) => {
        const container =
          version?.metadata.uid === fact.pod.uid &&
          allContainers(version as Pod).find(({ name }) => name === fact.name);
        if (!container) return false;
        const wanted = resourcesOf(container),
          actual = fact.resources ?? wanted;
        return (
          container.image !== fact.image ||
          container.resizePolicy?.some(
            ({ resourceName, restartPolicy }) =>
              restartPolicy === 'RestartContainer' &&
              (resourceName === 'memory'
                ? wanted.memoryLimitBytes !== actual.memoryLimitBytes
                : wanted.cpuLimitMilli !== actual.cpuLimitMilli || wanted.cpuRequestMilli !== actual.cpuRequestMilli),
          )
        );
      },
    );
  }

  function unjustifiedStop(node: SimNode, life: Life, pod: Pod, container: Container): string | null {
    const { sandboxes, containers } = node.host.inspect(),
      { activeDeadlineSeconds, restartPolicy } = pod.spec;
    const own = sandboxes.filter((each) => each.pod.uid === pod.metadata.uid);
    if (!isActive(pod) || !own.some(({ id, running }) => id === life.fact.sandbox && running)) return null;
    if (node.suffered(['shutdown'], life.startedMs) || isOutdated(life, pod)) return null;
    if (
      (['startupProbe', 'livenessProbe', 'postStart'] as const).some(
        (kind) => (life.streaks.get(kind)?.failedMs ?? null) !== null,
      )
    ) {
      return null;
    }
    const ageMs = nowMs() - (firstSeenMs.get(pod.metadata.uid) ?? 0);
    if (activeDeadlineSeconds !== undefined && ageMs >= activeDeadlineSeconds * 1_000 * (1 - drift) - 1_000) {
      return null;
    }
    const isHelper = container.restartPolicy === 'Always' || pod.spec.ephemeralContainers?.includes(container);
    const appRuns = containers.some(
      (each) =>
        each.pod.uid === pod.metadata.uid &&
        each.state === 'running' &&
        pod.spec.containers.some(({ name }) => name === each.name),
    );
    return isHelper && restartPolicy !== 'Always' && !appRuns ? null : wrongEviction(context, node, pod);
  }

  return {
    committed(commit) {
      returns.committed(commit);
      for (const { object: pod, before } of commit.of<Pod>(resources.pods)) {
        if (pod.spec.nodeName !== undefined && !firstSeenMs.has(pod.metadata.uid)) {
          firstSeenMs.set(pod.metadata.uid, nowMs());
        }
        const gate = pod.spec.readinessGates?.find(
          ({ conditionType }) => conditionOf(pod, conditionType)?.status !== 'True',
        );
        const becomesReady =
          conditionOf(pod, 'Ready')?.status === 'True' &&
          (before === null || conditionOf(before, 'Ready')?.status !== 'True');
        if (becomesReady && gate !== undefined) {
          report(
            'ready-after-probes',
            `${nameOf(pod)} became ready before its readiness gate ${gate.conditionType} was true`,
          );
        }
        for (const { name, ready, containerID = '' } of pod.status?.containerStatuses ?? []) {
          const life = lives.get(containerID.replace(/^.*:\/\//, ''));
          if (!ready || !pod.spec.containers.find((each) => each.name === name)?.readinessProbe || life === undefined) {
            continue;
          }
          if (life.streaks.get('readinessProbe')?.hasPassed === false) {
            report(
              'ready-after-probes',
              `${containerID} became ready before its readiness probe reached successThreshold`,
            );
          }
        }
      }
    },
    container(node, what, fact) {
      const key = `${fact.pod.uid}/${fact.name}`,
        last = latest.get(key);
      if (what === 'lost') latest.delete(key);
      // By id, because `latest` forgets a running container when its predecessor is pruned.
      const ended = what === 'ended' ? lives.get(fact.id) : undefined;
      if (ended !== undefined) ended.endedMs = nowMs();
      if (what !== 'started') return;
      const follows =
        last?.run === node.runOf(fact.pod) &&
        last.fact.sandbox === fact.sandbox &&
        last.fact.attempt + 1 === fact.attempt;
      const restarts =
        follows && last.endedMs !== null && last.endedMs - last.startedMs < 500_000 ? last.restarts + 1 : 0;
      const life = {
        fact,
        node: node.name,
        run: node.runOf(fact.pod),
        startedMs: nowMs(),
        streaks: new Map(),
        restarts,
        endedMs: null,
        isStopping: false,
      };
      lives.set(fact.id, life);
      latest.set(key, life);
      const waitedMs = nowMs() - (last?.endedMs ?? 0),
        dueMs = Math.min(300_000, 10_000 * 2 ** (restarts - 2));
      if (restarts < 2 || specOf(node, fact)[0]?.metadata.generation !== 1 || waitedMs >= dueMs / (1 + drift) - 1_000) {
        return;
      }
      // An early restart is allowed if another service of the project has recovered. The back-off then starts over.
      if (returns.spend(specOf(node, fact)[0], fact.name)) {
        life.restarts = 1;
        return;
      }
      report(
        'backs-off',
        `${fact.id} is restart ${restarts} in a row and waited ${Math.round(waitedMs)} ms; expected a back-off of ` +
          `${dueMs} ms`,
        !hasTrueClocks && 'wrong-clock',
      );
    },
    probed(node, request, result) {
      const life = lives.get(request.container),
        [pod, container] = life === undefined ? [] : specOf(node, life.fact);
      const kind = container && kindOf(container, request),
        probe = kind && handlerOf(container, kind);
      if (life === undefined || pod === undefined || !container || kind === undefined || probe === undefined) return;
      if (result === null) probingRuns.set(request, node.runOf(life.fact.pod));
      else if (probingRuns.get(request) !== node.runOf(life.fact.pod)) return;
      const streak = life.streaks.get(kind) ?? {
        run: -1,
        failures: 0,
        successes: 0,
        lastMs: 0,
        verdict: null,
        failedMs: null,
        hasPassed: false,
      };
      if (streak.run !== node.runOf(life.fact.pod)) {
        Object.assign(streak, {
          run: node.runOf(life.fact.pod),
          failures: 0,
          successes: 0,
          lastMs: -Infinity,
          verdict: null,
        });
      }
      life.streaks.set(kind, streak);
      if (result !== null) return record(streak, kind, probe, result, nowMs());
      const isJudged = kind.endsWith('Probe') && life.endedMs === null;
      const wrong = isJudged ? mistimedProbe(node, life, [pod, container], kind, streak) : null;
      if (wrong !== null)
        report(
          'probes-as-told',
          `${node.name} ran the ${kind} of ${life.fact.id} ${wrong}`,
          node.suffered(stalls, life.startedMs) && 'node-stalled',
        );
      streak.lastMs = nowMs();
    },
    runtimeCall(node, call) {
      const life = call.call === 'stop-container' || call.call === 'remove-container' ? lives.get(call.id) : undefined;
      if (life === undefined || life.endedMs !== null || life.isStopping) return;
      life.isStopping = true;
      const [pod, container] = specOf(node, life.fact),
        wrong = pod && container && unjustifiedStop(node, life, pod, container);
      if (!wrong) return;
      report(
        'stopped-for-cause',
        `${node.name} stopped ${life.fact.id} of ${nameOf(pod)}, but ${wrong}`,
        (usesReplicatedClaim(history.state, pod) && 'volume-mounted-again') ||
          (node.suffered(stalls, life.startedMs) && 'node-stalled') ||
          (pod.spec.activeDeadlineSeconds !== undefined && !hasTrueClocks && 'wrong-clock'),
      );
    },
    agents: ['kubelet'],
    drift(node, view) {
      // The status reaches the log only with a quorum.
      if (nowMs() < plan.healMs || node.lost || !node.hasLeader()) return null;
      return lasting(
        20_000,
        firstFinding('probes-as-told', latest.values(), ({ fact, node: home, streaks, endedMs }) => {
          const streak = home === node.name && endedMs === null ? streaks.get('readinessProbe') : undefined;
          if (streak === undefined) return null;
          const pod = streak.run === node.runOf(fact.pod) ? podOf(view, fact.pod) : null;
          const { failureThreshold = Infinity } =
            pod?.spec.containers.find(({ name }) => name === fact.name)?.readinessProbe ?? {};
          const isReady = pod?.status?.containerStatuses?.some(({ name, ready }) => name === fact.name && ready);
          return isReady && streak.failures >= failureThreshold
            ? `${fact.id} is still reported ready, although its readiness probe has reached failureThreshold`
            : null;
        }),
      );
    },
  };
}
