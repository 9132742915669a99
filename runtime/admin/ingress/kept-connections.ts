// The transport in which Traefik keeps connections to pods. `cluster/objects/network/kept-connections.ts` explains it.

import { handoverLimits } from '../../../cluster/limits/handover.ts';
import { keptConnectionLimits } from '../../../cluster/limits/kept-connections.ts';
import { keptTransport } from '../../../cluster/objects/network/kept-connections.ts';

/**
 * Traefik replaces a transport only if its settings differ. So this template puts the time of each reading into
 * `pingTimeout`, which has no effect without `readIdleTimeout`.
 */
const transportFile = [
  'http:',
  '  serversTransports:',
  `    ${keptTransport.name}:`,
  `      maxIdleConnsPerHost: ${keptConnectionLimits.idleMax}`,
  '      forwardingTimeouts:',
  `        dialTimeout: ${handoverLimits.dialSeconds}s`,
  `        idleConnTimeout: ${keptConnectionLimits.idleMs}ms`,
  '        pingTimeout: {{ now.UnixNano }}ns',
  '',
].join('\n');

/**
 * Without a default certificate, Traefik searches for an RSA key before it applies any change. That takes seconds on a
 * busy node, during which requests follow the old connections. This one is as worthless, and takes no time to make.
 */
const certificateFile = [
  '{{ $key := genPrivateKey "ecdsa" }}',
  '{{ $made := genSelfSignedCertWithKey "TRAEFIK DEFAULT CERT" nil (list "traefik.default") 365 $key }}',
  'tls:',
  '  stores:',
  '    default:',
  '      defaultCertificate:',
  '        certFile: {{ toJson $made.Cert }}',
  '        keyFile: {{ toJson $made.Key }}',
  '',
].join('\n');

/** Another provider may bring the owner's default certificate, and Traefik would use neither of the two. */
const otherProviderFlag = /^--providers\.(?!kubernetesingress[.=]|kubernetesgateway\b|providersthrottleduration\b)/i;

export const keptTransportFiles = (extraArgs: readonly string[]): Record<string, string> => ({
  'kept-connections.yaml': transportFile,
  ...(!extraArgs.some((arg) => otherProviderFlag.test(arg)) && { 'default-certificate.yaml': certificateFile }),
});

/** The owner's settings for the default transport, and flags with which Traefik wouldn't find or renew this one. */
const conflictingFlag =
  /^--(serverstransport\.|providers\.file\.|providers\.kubernetesingress\.(crossprovider|nativelbbydefault))/i;

export const allowsKeptTransport = (extraArgs: readonly string[]): boolean =>
  !extraArgs.some((arg) => conflictingFlag.test(arg));
