// The calls and fields of Kubernetes' device plugin API v1beta1 that Shoal uses.

import type { Decoded } from '../../host/grpc/schema.ts';

export const apiVersion = 'v1beta1';

const ids = { ids: [1, 'string', 'repeated'] } as const;
const options = { needsPreStart: [1, 'bool'], hasPreferences: [2, 'bool'] } as const;

const allocation = {
  env: [1, 'map'],
  mounts: [2, { target: [1, 'string'], source: [2, 'string'], readOnly: [3, 'bool'] }, 'repeated'],
  devices: [3, { target: [1, 'string'], source: [2, 'string'], permissions: [3, 'string'] }, 'repeated'],
  annotations: [4, 'map'],
  cdiDevices: [5, { name: [1, 'string'] }, 'repeated'],
} as const;

export const registration = {
  name: 'v1beta1.Registration',
  methods: { Register: [{ version: [1, 'string'], endpoint: [2, 'string'], resource: [3, 'string'] }, {}] },
} as const;

export const devicePlugin = {
  name: 'v1beta1.DevicePlugin',
  methods: {
    GetDevicePluginOptions: [{}, options],
    ListAndWatch: [{}, { devices: [1, { id: [1, 'string'], health: [2, 'string'] }, 'repeated'] }, 'stream'],
    GetPreferredAllocation: [
      {
        containers: [
          1,
          { available: [1, 'string', 'repeated'], required: [2, 'string', 'repeated'], count: [3, 'int64'] },
          'repeated',
        ],
      },
      { containers: [1, ids, 'repeated'] },
    ],
    Allocate: [{ containers: [1, ids, 'repeated'] }, { containers: [1, allocation, 'repeated'] }],
    PreStartContainer: [ids, {}],
  },
} as const;

export type PluginOptions = Decoded<typeof options>;
export type Allocation = Decoded<typeof allocation>;
