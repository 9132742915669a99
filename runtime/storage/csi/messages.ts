// The calls and fields of CSI's node service that Shoal uses. Only the numbers are on the wire.

import type { CsiAccess, CsiCapability } from '../../../cluster/ports/csi.ts';
import type { Encodable } from '../../host/grpc/schema.ts';

export const capabilityNumbers: Readonly<Record<CsiCapability, number>> = {
  STAGE_UNSTAGE_VOLUME: 1,
  EXPAND_VOLUME: 3,
  SINGLE_NODE_MULTI_WRITER: 5,
  VOLUME_MOUNT_GROUP: 6,
};

const modeNumbers: Readonly<Record<CsiAccess['mode'], number>> = {
  SINGLE_NODE_WRITER: 1,
  MULTI_NODE_READER_ONLY: 3,
  MULTI_NODE_MULTI_WRITER: 5,
  SINGLE_NODE_SINGLE_WRITER: 6,
  SINGLE_NODE_MULTI_WRITER: 7,
};

const empty = {} as const;
const volumeId = { volumeId: [1, 'string'] } as const;
const volumeCapability = {
  block: [1, empty],
  mount: [2, { fsType: [1, 'string'], flags: [2, 'string', 'repeated'], group: [3, 'string'] }],
  accessMode: [3, { mode: [1, 'int64'] }],
} as const;

export const nodeService = {
  name: 'csi.v1.Node',
  methods: {
    NodeGetInfo: [empty, { nodeId: [1, 'string'], volumesMax: [2, 'int64'], topology: [3, { segments: [1, 'map'] }] }],
    NodeGetCapabilities: [empty, { capabilities: [1, { rpc: [1, { type: [1, 'int64'] }] }, 'repeated'] }],
    NodeStageVolume: [
      {
        ...volumeId,
        publishContext: [2, 'map'],
        stagingPath: [3, 'string'],
        capability: [4, volumeCapability],
        secrets: [5, 'map'],
        volumeContext: [6, 'map'],
      },
      empty,
    ],
    NodeUnstageVolume: [{ ...volumeId, stagingPath: [2, 'string'] }, empty],
    NodePublishVolume: [
      {
        ...volumeId,
        publishContext: [2, 'map'],
        stagingPath: [3, 'string'],
        targetPath: [4, 'string'],
        capability: [5, volumeCapability],
        readOnly: [6, 'bool'],
        secrets: [7, 'map'],
        volumeContext: [8, 'map'],
      },
      empty,
    ],
    NodeUnpublishVolume: [{ ...volumeId, targetPath: [2, 'string'] }, empty],
    NodeExpandVolume: [
      {
        ...volumeId,
        volumePath: [2, 'string'],
        capacity: [3, { requiredBytes: [1, 'int64'] }],
        stagingPath: [4, 'string'],
        capability: [5, volumeCapability],
        secrets: [6, 'map'],
      },
      empty,
    ],
  },
} as const;

export const capabilityOf = ({ mode, fileSystem }: CsiAccess): Encodable<typeof volumeCapability> => ({
  accessMode: { mode: modeNumbers[mode] },
  ...(fileSystem === null
    ? { block: {} }
    : { mount: { fsType: fileSystem.type, flags: fileSystem.options, group: fileSystem.group } }),
});
