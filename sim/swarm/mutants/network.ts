// Deliberate bugs in the pod network and in Services.

import type { Mutant } from './mutant.ts';

export const networkMutants: readonly Mutant[] = [
  {
    name: 'subnet-given-twice',
    area: 'controllers',
    oracle: 'unique-pod-addresses',
    what: 'a node gets a subnet that another node has',
    edits: [
      {
        file: 'actors/leader/controllers/network/free-subnets.ts',
        find: 'blockOf(candidate)).size > 0',
        replace: 'blockOf(candidate)).size > 1',
      },
    ],
    draw: { classes: ['crash', 'replace'], chaosOnly: true },
  },
  {
    name: 'routes-to-unready',
    area: 'controllers',
    oracle: 'traffic-to-ready-only',
    what: 'a Service without ready endpoints falls back to pods that are not ready',
    edits: [
      {
        file: 'actors/agents/service/backends.ts',
        find: 'endpointsOf(port, slices, false)',
        replace: 'endpointsOf(port, slices, true)',
      },
    ],
    draw: { classes: ['crash', 'containers'], chaosOnly: true },
  },
  {
    name: 'own-certificate-overwritten',
    area: 'controllers',
    oracle: 'certificates-as-told',
    what: "the leader stores a certificate in a user's own Secret",
    edits: [
      {
        file: 'actors/leader/controllers/acme/controller.ts',
        find: 'if (standing.secret !== null && standing.held === null) return null;',
        replace: '',
      },
    ],
    draw: { classes: ['crash'], chaosOnly: true, users: ['publisher'] },
  },
  {
    name: 'address-never-announced',
    area: 'controllers',
    oracle: 'addresses-float',
    what: 'a node takes a floating address without telling the LAN',
    edits: [
      {
        file: 'actors/agents/floating-ip/holding.ts',
        find: 'lifetimeSeconds, announce, ...',
        replace: 'lifetimeSeconds, announce: [], ...',
      },
    ],
    draw: { classes: ['crash'], chaosOnly: true, users: ['announcer'] },
  },
];
