// Defaults and validation of probes, lifecycle hooks, sidecars and readiness gates, in Kubernetes' wording.

import type { ContainerLifecycle, Handler, Probe } from '../../../objects/lifecycle-types.ts';
import type { Container, PodSpec } from '../../../objects/types.ts';
import { labelKeyErrors, portNameErrors, portNumberErrors } from '../shared/names.ts';
import { validateRestartRules } from './restart-rules.ts';
import { forbidden, invalid, invalidEach, nonNegative, oneOf, required } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';
import { signalNumbers } from '../../../objects/values/signals.ts';
import { textAt } from '../../../objects/fields.ts';

const probeFields = ['livenessProbe', 'readinessProbe', 'startupProbe'] as const;
const hookFields = ['postStart', 'preStop'] as const;
const handlerFields = ['exec', 'httpGet', 'tcpSocket', 'grpc', 'sleep'] as const;
const probeNumbers = [
  'initialDelaySeconds',
  'timeoutSeconds',
  'periodSeconds',
  'successThreshold',
  'failureThreshold',
] as const;

/** The container's probes and hooks with their defaults. */
export function defaultLifecycle(container: Loose<Container>): Loose<ContainerLifecycle> {
  let defaulted: Loose<ContainerLifecycle> = {};
  for (const field of probeFields) {
    const probe = container[field];
    if (probe !== undefined) defaulted = { ...defaulted, [field]: defaultProbe(probe) };
  }
  let { lifecycle } = container;
  for (const field of hookFields) {
    const hook = lifecycle?.[field];
    if (hook !== undefined) lifecycle = { ...lifecycle, [field]: defaultHandler(hook) };
  }
  return lifecycle === undefined ? defaulted : { ...defaulted, lifecycle };
}

function defaultProbe(probe: Loose<Probe>): Loose<Probe> {
  return {
    ...defaultHandler(probe),
    timeoutSeconds: probe.timeoutSeconds || 1,
    periodSeconds: probe.periodSeconds || 10,
    successThreshold: probe.successThreshold || 1,
    failureThreshold: probe.failureThreshold || 3,
  };
}

function defaultHandler(handler: Loose<Handler>): Loose<Handler> {
  const { httpGet, grpc, sleep } = handler;
  return {
    ...handler,
    ...(httpGet && { httpGet: { ...httpGet, path: httpGet.path || '/', scheme: httpGet.scheme || 'HTTP' } }),
    ...(grpc && { grpc: { ...grpc, service: grpc.service ?? '' } }),
    ...(sleep && { sleep: { seconds: sleep.seconds ?? 0 } }),
  };
}

export function validateLifecycle(errors: Errors, spec: Loose<PodSpec>, path: string): void {
  const graceSeconds = spec.terminationGracePeriodSeconds ?? 30;
  for (const list of ['containers', 'initContainers'] as const) {
    for (const [i, container] of (spec[list] ?? []).entries()) {
      const at = `${path}.${list}[${i}]`;
      const isSidecar = list === 'initContainers' && container.restartPolicy === 'Always';
      validateRestartRules(errors, container, at);
      const signal = container.lifecycle?.stopSignal;
      if (signal !== undefined && textAt(spec, 'os.name') === '')
        forbidden(errors, `${at}.lifecycle.stopSignal`, 'may not be set for containers with empty `spec.os.name`');
      else if (signal !== undefined)
        oneOf(errors, `${at}.lifecycle.stopSignal`, signal, [...signalNumbers.keys()].sort());
      if (list === 'containers' || isSidecar) validateHandlers(errors, container, at, graceSeconds);
      else forbidHandlers(errors, container, at);
    }
  }
  for (const [i, { conditionType = '' }] of (spec.readinessGates ?? []).entries()) {
    invalidEach(errors, `${path}.readinessGates[${i}].conditionType`, conditionType, labelKeyErrors(conditionType));
  }
}

function forbidHandlers(errors: Errors, container: Loose<Container>, path: string): void {
  const message = 'may not be set for init containers without restartPolicy=Always';
  if (hookFields.some((field) => container.lifecycle?.[field])) forbidden(errors, `${path}.lifecycle`, message);
  for (const field of probeFields) if (container[field] !== undefined) forbidden(errors, `${path}.${field}`, message);
}

function validateHandlers(errors: Errors, container: Loose<Container>, path: string, graceSeconds: number): void {
  for (const field of hookFields) {
    const hook = container.lifecycle?.[field],
      at = `${path}.lifecycle.${field}`;
    if (hook === undefined) continue;
    validateHandler(errors, hook, at);
    const seconds = hook.sleep?.seconds;
    if (seconds !== undefined && (seconds < 0 || seconds > graceSeconds)) {
      invalid(
        errors,
        `${at}.sleep`,
        seconds,
        `must be non-negative and less than terminationGracePeriodSeconds (${graceSeconds})`,
      );
    }
  }
  for (const field of probeFields) {
    const probe = container[field];
    if (probe !== undefined) validateProbe(errors, probe, `${path}.${field}`, field === 'readinessProbe');
  }
}

function validateProbe(errors: Errors, probe: Loose<Probe>, path: string, isReadiness: boolean): void {
  validateHandler(errors, probe, path);
  for (const field of probeNumbers) nonNegative(errors, `${path}.${field}`, probe[field]);
  const grace = probe.terminationGracePeriodSeconds,
    gracePath = `${path}.terminationGracePeriodSeconds`;
  if (grace !== undefined && grace <= 0) invalid(errors, gracePath, grace, 'must be greater than 0');
  if (grace !== undefined && isReadiness) invalid(errors, gracePath, grace, 'must not be set for readinessProbes');
  if (!isReadiness && probe.successThreshold !== 1) {
    invalid(errors, `${path}.successThreshold`, probe.successThreshold, 'must be 1');
  }
}

function validateHandler(errors: Errors, handler: Loose<Handler>, path: string): void {
  const [type, ...extra] = handlerFields.filter((field) => handler[field] !== undefined);
  const at = `${path}.${type}`;
  if (type === undefined) required(errors, path, 'must specify a handler type');
  if (type === 'exec' && !handler.exec?.command?.length) required(errors, `${at}.command`);
  if (type === 'httpGet' || type === 'tcpSocket' || type === 'grpc') {
    const port = handler[type]?.port ?? 0;
    invalidEach(errors, `${at}.port`, port, typeof port === 'number' ? portNumberErrors(port) : portNameErrors(port));
  }
  if (type === 'httpGet') {
    oneOf(errors, `${at}.scheme`, handler.httpGet?.scheme, ['HTTP', 'HTTPS']);
    for (const { name = '' } of handler.httpGet?.httpHeaders ?? []) {
      if (!/^[-A-Za-z0-9]+$/.test(name)) invalid(errors, `${at}.httpHeaders`, name, headerNameMessage);
    }
  }
  for (const field of extra) forbidden(errors, `${path}.${field}`, 'may not specify more than 1 handler type');
}

const headerNameMessage =
  "a valid HTTP header must consist of alphanumeric characters or '-' " +
  "(e.g. 'X-Header-Name', regex used for validation is '[-A-Za-z0-9]+')";
