// Infers the ports on which a pod listens. No image is run, and declaring a port is optional, so this weighs the evidence.

import { canonicalText } from '../../../../../cluster/canonical.ts';
import { sidecarsOf } from '../../../../../cluster/objects/kinds/pod-containers.ts';
import { namedPort, servedPorts } from '../../../../../cluster/objects/kinds/served-ports.ts';
import type { Container, Pod } from '../../../../../cluster/objects/types.ts';
import { settingsOf, valuesIn } from '../../../file/surroundings/settings.ts';
import type { DataOf, Setting } from '../../../file/surroundings/settings.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';

/** A pod that may receive requests, or a stand-in pod built from a workload's template. */
export interface Server {
  readonly pod: Pod;
  readonly workload: ObjectInput;
  /** The ConfigMap and Secret data that the pod started with. */
  readonly dataOf: DataOf;
}

export interface Port {
  readonly number: number;
  readonly protocol: string;
}

/**
 * Why a pod is believed to listen on a port, strongest first. `assumed`: the pod declares no port, so it may listen on
 * any.
 */
export type Evidence = 'declared' | 'probed' | 'configured' | 'assumed';

/** Returns why the pod is believed to listen on this port, or undefined if it is believed not to. */
export function evidenceOf(server: Server, { number, protocol }: Port): Evidence | undefined {
  const declared = servedPorts(server.pod);
  const sameNumber = declared.filter(({ containerPort }) => containerPort === number);
  if (sameNumber.some((each) => (each.protocol ?? 'TCP') === protocol)) return 'declared';
  if (protocol === 'TCP' && probedPorts(server.pod).includes(number)) return 'probed';
  // A port number in the settings counts as evidence, unless the pod declares that number for another protocol. The
  // setting then probably refers to that protocol.
  const isConfigured = sameNumber.length === 0 && portSettingsOf(server).some(({ value }) => Number(value) === number);
  if (isConfigured) return 'configured';
  return declared.length === 0 ? 'assumed' : undefined;
}

/**
 * Whether two pods have the same images and settings. If so, they probably listen on the same ports, whichever ports
 * they declare.
 */
export function isSameProgram(a: Server, b: Server): boolean {
  const textOf = (server: Server): string =>
    canonicalText([runningIn(server.pod).map(({ image }) => image), settingsIn(server)]);
  return textOf(a) === textOf(b);
}

/**
 * Like `isSameProgram`, but the probed ports must match too. If a probe's port changes, either the program's port has
 * changed or its pods never become ready.
 */
export const listensAsBefore = (a: Server, b: Server): boolean =>
  isSameProgram(a, b) && probedPorts(a.pod).join() === probedPorts(b.pod).join();

/** Finds a setting whose value was this port in the old pod, and is a different port in the new pod. */
export function movedSetting(before: Server, after: Server, port: number): { key: string; value: string } | undefined {
  const old = portSettingsOf(before);
  const keys = old.filter(({ key, value }) => key !== '' && Number(value) === port).map(({ key }) => key);
  return portSettingsOf(after).find(
    ({ key, value }, _, all) =>
      keys.includes(key) &&
      !old.some((each) => each.key === key && each.value === value) &&
      !all.some((each) => each.key === key && Number(each.value) === port),
  );
}

const runningIn = (pod: Pod): Container[] => [...pod.spec.containers, ...sidecarsOf(pod)];

const settingsIn = ({ pod, dataOf }: Server): Setting[] => settingsOf(pod.spec, runningIn(pod), dataOf);

/**
 * Matches a port number on its own or after a local address. A port after any other host belongs to that host, and is
 * skipped.
 */
const portPattern = /(?<=(?:^|[\s"'=,[]|\blocalhost:|\b0\.0\.0\.0:|\]:|[\s"'=/]:|^:|[*+"]:))\d{2,5}(?![\w.-])/g;

const portSettingsOf = (server: Server): { key: string; value: string }[] =>
  settingsIn(server).flatMap((setting) => valuesIn(setting, portPattern));

function probedPorts(pod: Pod): number[] {
  return runningIn(pod)
    .flatMap(({ startupProbe, readinessProbe, livenessProbe }) => [startupProbe, readinessProbe, livenessProbe])
    .flatMap((probe) => probe?.httpGet?.port ?? probe?.tcpSocket?.port ?? probe?.grpc?.port ?? [])
    .flatMap((port) => (typeof port === 'number' ? port : (namedPort(pod, port, 'TCP') ?? [])));
}
