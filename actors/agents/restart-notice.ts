// Tells the leader that this node is restarting, so that its pods aren't evicted during an upgrade or a reboot.
// The notice is an annotation on the Node, so it survives a change of leader.

import { objectKey } from '../../cluster/ids.ts';
import { failoverLimits } from '../../cluster/limits/failover.ts';
import { conditionOf } from '../../cluster/objects/conditions.ts';
import { resources, updateOp } from '../../cluster/objects/objects.ts';
import { restartAnnotation } from '../../cluster/objects/outages.ts';
import { isActive } from '../../cluster/objects/pod-state.ts';
import type { Node } from '../../cluster/objects/types.ts';
import { get, podsOnNode } from '../../cluster/state/query.ts';
import type { PeerServices } from '../core/services.ts';
import type { Agent } from './agent.ts';

export interface RestartNotice extends Agent {
  /** The kubelet can run pods. */
  ready(): void;
  /** Announces a clean stop. Calls `done` when the notice is committed, isn't needed, or takes too long. */
  announce(done: () => void): void;
}

export function createRestartNotice(services: PeerServices): RestartNotice {
  const { self, clock } = services;
  const key = objectKey(resources.nodes, '', self.name);
  let phase: 'idle' | 'starting' | 'running' | 'stopping' = 'idle';
  let writing = false;
  let retryTimer: unknown = null,
    stopTimer: unknown = null;
  let announced: (() => void) | null = null;

  function wantedNotice(node: Node): string | undefined {
    const current = node.metadata.annotations?.[restartAnnotation];
    const hasPods = (): boolean => podsOnNode(services.state(), self.name).some(isActive);
    const ready = conditionOf(node.status?.conditions, 'Ready')?.status;
    if (phase === 'stopping') return hasPods() ? 'stopped' : current;
    // Withdrawing the notice while the Node is still tainted would get its pods evicted at the last moment.
    if (phase === 'running') return ready === 'True' ? undefined : current;
    // After a power cut, the peer can be up long before its container runtime.
    return ready === 'False' && hasPods() ? 'starting' : current;
  }

  function sync(): void {
    if (phase === 'idle' || writing) return;
    const node = get<Node>(services.state(), key);
    if (node === null || services.isStale?.() === true) return finish();
    const { [restartAnnotation]: current, ...others } = node.metadata.annotations ?? {};
    const wanted = wantedNotice(node);
    if (wanted === current) return finish();
    const annotations = wanted === undefined ? others : { ...others, [restartAnnotation]: wanted };
    const next = { ...node, metadata: { ...node.metadata, annotations } };
    writing = true;
    services.submit([updateOp(resources.nodes, node, next)], null, ({ ok }) => {
      retryTimer = clock.setTimeout(
        () => {
          writing = false;
          sync();
        },
        ok ? 0 : failoverLimits.restartNoticeRetryMs,
      );
    });
  }

  function finish(): void {
    const done = announced;
    announced = null;
    done?.();
  }

  return {
    start() {
      if (phase === 'idle') phase = 'starting';
      sync();
    },
    caughtUp: sync,
    ready() {
      if (phase === 'starting') phase = 'running';
      sync();
    },
    changes({ nodes }) {
      if (nodes.has(self.name)) sync();
    },
    announce(done) {
      if (phase === 'idle') return done();
      if (phase === 'stopping') return;
      phase = 'stopping';
      announced = done;
      stopTimer = clock.setTimeout(finish, failoverLimits.restartNoticeMs);
      sync();
    },
    stop() {
      phase = 'idle';
      for (const timer of [retryTimer, stopTimer]) if (timer !== null) clock.clearTimeout(timer);
    },
  };
}
