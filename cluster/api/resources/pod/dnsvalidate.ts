// Validates a pod's DNS settings, host name and host aliases.

import { dnsLimits } from '../../../limits/dns.ts';
import type { PodDnsConfig, PodDnsSpec } from '../../../objects/kinds/pod-dns.ts';
import { ipMessage, isIp, nameErrors } from '../shared/names.ts';
import { forbidden, invalid, invalidEach, required, tooLong } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';

export function validatePodDns(errors: Errors, spec: Loose<PodDnsSpec>, path: string): void {
  const { dnsPolicy, dnsConfig, subdomain, hostAliases = [] } = spec;
  if (dnsPolicy === 'None' && dnsConfig === undefined) {
    required(errors, `${path}.dnsConfig`, 'must provide `dnsConfig` when `dnsPolicy` is None');
  } else if (dnsPolicy === 'None' && (dnsConfig?.nameservers ?? []).length === 0) {
    required(
      errors,
      `${path}.dnsConfig.nameservers`,
      'must provide at least one DNS nameserver when `dnsPolicy` is None',
    );
  } else if (dnsConfig !== undefined) {
    validateDnsConfig(errors, dnsConfig, `${path}.dnsConfig`);
  }
  if (subdomain) invalidEach(errors, `${path}.subdomain`, subdomain, nameErrors(subdomain, 'label'));
  for (const [i, { ip = '', hostnames = [] }] of hostAliases.entries()) {
    if (!isIp(ip)) invalid(errors, `${path}.hostAliases[${i}].ip`, ip, ipMessage);
    for (const [j, name] of hostnames.entries()) {
      invalidEach(errors, `${path}.hostAliases[${i}].hostnames[${j}]`, name, nameErrors(name, 'subdomain'));
    }
  }
  validateHostnameOverride(errors, spec, `${path}.hostnameOverride`);
}

function validateDnsConfig(errors: Errors, config: Loose<PodDnsConfig>, path: string): void {
  const { nameservers = [], searches = [], options = [] } = config;
  const { nameserversMax, searchesMax, searchCharactersMax } = dnsLimits;
  if (nameservers.length > nameserversMax) {
    invalid(errors, `${path}.nameservers`, nameservers, `must not have more than ${nameserversMax} nameservers`);
  }
  for (const [i, address] of nameservers.entries()) {
    if (!isIp(address)) invalid(errors, `${path}.nameservers[${i}]`, address, ipMessage);
  }
  if (searches.length > searchesMax) {
    invalid(errors, `${path}.searches`, searches, `must not have more than ${searchesMax} search paths`);
  }
  if (searches.join(' ').length > searchCharactersMax) {
    invalid(
      errors,
      `${path}.searches`,
      searches,
      `must not have more than ${searchCharactersMax} characters (including spaces) in the search list`,
    );
  }
  for (const [i, domain] of searches.entries()) {
    if (domain === '.') continue;
    // Unlike object names, search domains may contain underscores and end in a dot.
    const name = domain
      .replace(/\.$/, '')
      .replace(/(^|\.)_/g, '$1')
      .replaceAll('_', '-');
    invalidEach(errors, `${path}.searches[${i}]`, domain, nameErrors(name, 'subdomain'));
  }
  for (const [i, { name }] of options.entries()) {
    if (!name) required(errors, `${path}.options[${i}]`, 'must not be empty');
  }
}

function validateHostnameOverride(errors: Errors, spec: Loose<PodDnsSpec>, path: string): void {
  const name = spec.hostnameOverride;
  if (!name) return;
  if (spec.setHostnameAsFQDN === true) forbidden(errors, path, 'may not be specified when setHostnameAsFQDN is true');
  if (spec.hostNetwork === true) forbidden(errors, path, 'may not be specified when hostNetwork is true');
  if (name.length > dnsLimits.hostnameLengthMax) tooLong(errors, path, dnsLimits.hostnameLengthMax);
  invalidEach(errors, path, name, nameErrors(name, 'subdomain'));
}
