// The floating addresses, domains, certificates, Services and Ingresses.

import type { VNode } from 'preact';
import type { IngressView, ServiceView } from '../../../../cluster/protocol/dashboard.ts';
import { qualifiedName } from '../data/format.ts';
import type { Marked, PageProps } from '../data/view.ts';
import { Addresses } from '../parts/addresses.tsx';
import { Certificates } from '../parts/certificates.tsx';
import { Domains } from '../parts/domains.tsx';
import { Filters, matches } from '../parts/filters.tsx';
import { Card, Heading, Lines, CurrentStatus, Table } from '../parts/layout.tsx';
import { NoneListed } from '../parts/notices.tsx';

export function NetworkPage({ view, route }: PageProps): VNode {
  const { services = [], ingresses: routed = [] } = view.workloads;
  const ingresses = routed.filter(({ kind }) => kind === undefined);
  const shownRoutes = routed.filter(({ kind, name }) => kind === 'HTTPRoute' && matches(route, name));
  const shownServices = services.filter(({ name }) => matches(route, name));
  const shownIngresses = ingresses.filter(({ name }) => matches(route, name));
  const { addresses = [], certificates = [], domains = [] } = view.cluster ?? {};
  const { namespace } = view.workloads;
  /** `owner`: `namespace/name`, or null for the whole cluster. */
  const isShown = (owner: string | null, names: readonly string[]): boolean =>
    (namespace === '' || owner === null || owner.startsWith(`${namespace}/`)) &&
    [owner ?? '', ...names].some((name) => matches(route, name));
  return (
    <>
      <Heading title="Network" tools={<Filters view={view} route={route} />}>
        How clients reach the pods.
      </Heading>
      <Addresses addresses={addresses.filter(({ ip, service }) => isShown(service, [ip]))} />
      <Domains
        domains={domains.filter(({ host, namespaces }) => namespaces.some((each) => isShown(`${each}/`, [host])))}
      />
      <Certificates
        certificates={certificates.filter(({ secret, names }) => isShown(secret, names))}
        nowMs={view.nowMs}
      />
      <Card title="Services">
        {shownServices.length === 0 ? (
          <NoneListed title="No Services" isFiltered={services.length > 0} />
        ) : (
          <Table columns={['Name', 'Status', 'Namespace', 'Type', 'Address', 'External', 'Ports']}>
            {shownServices.map((service) => (
              <ServiceRow key={qualifiedName(service)} service={service} />
            ))}
          </Table>
        )}
      </Card>
      <Card title="Ingresses">
        {shownIngresses.length === 0 ? (
          <NoneListed title="No Ingresses" isFiltered={ingresses.length > 0} />
        ) : (
          <Table columns={['Name', 'Status', 'Namespace', 'Class', 'Address', 'Routes']}>
            {shownIngresses.map((ingress) => (
              <IngressRow key={qualifiedName(ingress)} ingress={ingress} />
            ))}
          </Table>
        )}
      </Card>
      {shownRoutes.length > 0 && (
        <Card title="HTTPRoutes">
          <Table columns={['Name', 'Status', 'Namespace', 'Gateway', 'Address', 'Routes']}>
            {shownRoutes.map((each) => (
              <IngressRow key={qualifiedName(each)} ingress={each} />
            ))}
          </Table>
        </Card>
      )}
    </>
  );
}

function markOf({ endpoints, cause }: ServiceView): Marked {
  if (endpoints === null) return { status: '–', tone: cause === '' ? 'idle' : 'warn' };
  const status = `${endpoints.ready}/${endpoints.total} ready`;
  if (endpoints.ready === 0) return { status, tone: cause === '' ? 'idle' : 'bad' };
  return { status, tone: cause === '' && endpoints.ready === endpoints.total ? 'good' : 'warn' };
}

const ServiceRow = ({ service }: { service: ServiceView }): VNode => (
  <tr>
    <td>{service.name}</td>
    <td>
      <CurrentStatus {...markOf(service)} cause={service.cause} />
    </td>
    <td>{service.namespace}</td>
    <td>{service.type}</td>
    <td>{service.address || '–'}</td>
    <td>
      <Lines lines={service.external} />
    </td>
    <td>
      <Lines lines={service.ports} />
    </td>
  </tr>
);

function ingressMarkOf({ addresses, routes, cause }: IngressView): Marked {
  if (cause === '') return { status: 'Ready', tone: 'good' };
  const isBroken = addresses.length > 0 || routes.some((route) => route.cause !== '');
  return isBroken ? { status: 'Broken route', tone: 'bad' } : { status: 'No address', tone: 'warn' };
}

function IngressRow({ ingress }: { ingress: IngressView }): VNode {
  const { name, namespace, className, addresses, routes, cause } = ingress;
  return (
    <tr>
      <td>{name}</td>
      <td>
        <CurrentStatus {...ingressMarkOf(ingress)} cause={cause} />
      </td>
      <td>{namespace}</td>
      <td>{className || '–'}</td>
      <td>
        <Lines lines={addresses} />
      </td>
      <td>
        <Lines lines={routes.map(({ host, path, backend }) => `${host || '*'}${path} → ${backend}`)} />
      </td>
    </tr>
  );
}
