// The routes for certificates, token keys and grants.

import { grantsPath } from '../../../../../cluster/objects/records/grants.ts';
import { endedGrants } from '../../../status/credential-problems.ts';
import { administrators } from '../callers.ts';
import { describeCertificates, renewCertificate, rotateCertificates } from './certificates.ts';
import { json } from '../decisions.ts';
import { rotateTokenKeys } from '../../rotation.ts';
import { reading } from '../route.ts';
import type { Route } from '../route.ts';

export const credentialRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: '/shoal/v1/certificates',
    callers: administrators,
    summary: "Describes the cluster's CA.",
    handle: ({ core, respond }) => respond(describeCertificates(core)),
  },
  {
    method: 'POST',
    path: '/shoal/v1/certificates/renew',
    callers: administrators,
    summary: "Signs a new administrator's certificate for `publicKey`.",
    handle: ({ core, hooks, body, respond }) => renewCertificate(core, hooks, body, respond),
  },
  {
    method: 'POST',
    path: '/shoal/v1/certificates/rotate',
    callers: administrators,
    summary: 'Starts replacing the CA, unless `replacesCa` names another. The old one stays valid for `graceSeconds`.',
    handle: ({ core, hooks, body, respond }) => rotateCertificates(core, hooks, body, respond),
  },
  {
    method: 'POST',
    path: '/shoal/v1/rotate-token-keys',
    callers: administrators,
    summary: 'Signs new ServiceAccount tokens with a new key.',
    handle: ({ core, hooks, respond }) => rotateTokenKeys(core, hooks.submit, respond),
  },
  {
    method: 'GET',
    path: grantsPath,
    callers: administrators,
    summary: 'Lists the grants of `shoal access` that no longer work.',
    handle: reading(({ core }) => json({ ended: endedGrants(core.state) })),
  },
];
