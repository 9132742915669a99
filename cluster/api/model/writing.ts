// A request for a resource, as every stage after routing sees it.

import type { ResourceName } from '../../ids.ts';
import type { Resource } from './resource.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { State } from '../../state/state.ts';
import type { Query } from './query.ts';
import type { ApiContext, ApiRequest } from '../../protocol/request.ts';

export interface ResourceRoute {
  readonly type: 'resource';
  readonly resource: Resource;
  readonly resourceName: ResourceName;
  /** Empty for a cluster-scoped kind, and for a list over all namespaces. */
  readonly namespace: string;
  /** Empty for a collection. */
  readonly name: string;
  /** Empty for the object itself. */
  readonly subresource: string;
}

/** A request to a resource, with everything that its answer may depend on. */
export interface Writing {
  readonly request: ApiRequest;
  readonly route: ResourceRoute;
  readonly query: Query;
  readonly form: Form;
  readonly state: State;
  readonly context: ApiContext;
  /** Annotations of the audit event; whoever has a say in the write adds to them. */
  readonly audit: Map<string, string>;
  /** Set if this user's lists and watches have only some of the objects. */
  readonly shows?: (object: KubeObject) => boolean;
}

export interface Form {
  readonly as: 'object' | 'Table' | 'PartialObjectMetadata';
  readonly encoding: 'json' | 'yaml';
  /** For Table: what the rows carry of their objects. */
  readonly include: 'Metadata' | 'Object' | 'None';
  /** Indented, for people. */
  readonly pretty: boolean;
  /** List items have no `apiVersion` and `kind`, as in Kubernetes. Other clients of earlier releases rely on both. */
  readonly bareItems?: boolean;
}
