// Validates the fields of a Service that steer its traffic: session affinity, external addresses and load balancing.

import { podNetworkLimits } from '../../../limits/pod-network.ts';
import { parseCidr } from '../shared/cidr.ts';
import { ipMessage, isIp, labelKeyErrors, parseIpv4 } from '../shared/names.ts';
import type { Service } from '../../../objects/types.ts';
import { forbidden, invalid, invalidEach, oneOf } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';
import { needsIpv6 } from '../shared/limitations.ts';
import { needsHealthCheck } from '../../../state/health-check-ports.ts';

type Spec = NonNullable<Loose<Service>['spec']>;

const affinitySecondsMax = 86_400,
  nodePortMax = 32_767;
const onlyLoadBalancer = "may only be used when `type` is 'LoadBalancer'";

export function validateTraffic(errors: Errors, spec: Spec, old: Spec | null): void {
  const timeout = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds;
  if (timeout !== undefined && (timeout <= 0 || timeout > affinitySecondsMax)) {
    invalid(
      errors,
      'spec.sessionAffinityConfig.clientIP.timeoutSeconds',
      timeout,
      `must be greater than 0 and less than ${affinitySecondsMax}`,
    );
  }
  for (const [i, ip] of (spec.externalIPs ?? []).entries()) {
    validateExternalIp(errors, `spec.externalIPs[${i}]`, ip);
  }
  if (spec.trafficDistribution !== undefined) {
    oneOf(errors, 'spec.trafficDistribution', spec.trafficDistribution, [
      'PreferClose',
      'PreferSameZone',
      'PreferSameNode',
    ]);
  }
  validateLoadBalancer(errors, spec, old);
  validateHealthCheck(errors, spec, old);
}

export function isExternallyAccessible({ type, externalIPs = [] }: Spec): boolean {
  return type === 'NodePort' || type === 'LoadBalancer' || (type === 'ClusterIP' && externalIPs.length > 0);
}

function validateExternalIp(errors: Errors, field: string, ip: string): void {
  if (isIp(ip) && parseIpv4(ip) === null) return needsIpv6(errors, field, ip, 'IPv6 is not configured on this cluster');
  const problem = externalIpProblem(ip);
  if (problem !== null) invalid(errors, field, ip, problem);
}

function externalIpProblem(ip: string): string | null {
  if (!isIp(ip)) return ipMessage;
  if (ip === '0.0.0.0') return 'may not be unspecified (0.0.0.0)';
  if (ip.startsWith('127.')) return 'may not be in the loopback range (127.0.0.0/8, ::1/128)';
  if (ip.startsWith('169.254.')) return 'may not be in the link-local range (169.254.0.0/16, fe80::/10)';
  if (ip.startsWith('224.0.0.')) return 'may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)';
  return null;
}

function validateLoadBalancer(errors: Errors, spec: Spec, old: Spec | null): void {
  const { loadBalancerSourceRanges: ranges = [], loadBalancerClass: name, loadBalancerIP } = spec;
  const balanced = spec.type === 'LoadBalancer';
  if (ranges.length > 0 && !balanced) forbidden(errors, 'spec.LoadBalancerSourceRanges', onlyLoadBalancer);
  for (const [i, range] of ranges.entries()) {
    if (parseCidr(range.trim()) !== null) continue;
    invalid(
      errors,
      `spec.LoadBalancerSourceRanges[${i}]`,
      range,
      'must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
    );
  }
  if (spec.allocateLoadBalancerNodePorts === false && !balanced)
    forbidden(errors, 'spec.allocateLoadBalancerNodePorts', onlyLoadBalancer);
  if (loadBalancerIP) validateExternalIp(errors, 'spec.loadBalancerIP', loadBalancerIP);
  const path = 'spec.loadBalancerClass';
  if (name !== undefined && !balanced) forbidden(errors, path, onlyLoadBalancer);
  else if (name !== undefined) invalidEach(errors, path, name, labelKeyErrors(name));
  if (balanced && old?.type === 'LoadBalancer' && name !== old.loadBalancerClass) {
    invalid(errors, path, name ?? null, 'may not change once set');
  }
}

function validateHealthCheck(errors: Errors, spec: Spec, old: Spec | null): void {
  const port = spec.healthCheckNodePort,
    path = 'spec.healthCheckNodePort';
  if (!port) return;
  const { healthCheckPortMin } = podNetworkLimits;
  if (!needsHealthCheck(spec)) {
    invalid(errors, path, port, "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'");
  } else if (port < healthCheckPortMin || port > nodePortMax) {
    invalid(errors, path, port, `must be between ${healthCheckPortMin} and ${nodePortMax}, inclusive`);
  } else if (old?.healthCheckNodePort && old.healthCheckNodePort !== port) {
    forbidden(errors, path, 'field is immutable');
  }
}
