/** The page of a deployed service that the catalog lacks under its own name, such as a worker or one with several ports. */
import type { JSX } from 'preact';
import { count, type DeployedService, describeImage, type Finding, shortImage } from '../../../views/index.ts';
import { age } from '../../components/live-time.ts';
import { pageUrl } from '../../router.ts';
import { FindingList } from '../catalog/finding-list.tsx';
import { removedHealth } from '../catalog/health-cell.tsx';
import { namedCells, NamedRow } from '../catalog/named-row.tsx';
import { HeldTable } from '../catalog/stable-order-table.tsx';

export function DeployedServicePage(props: {
  readonly service: DeployedService;
  readonly findings: readonly Finding[];
}): JSX.Element {
  const { name, project, service, replicas } = props.service;
  const ports = [...new Set(replicas.flatMap(({ container }) => container.registeredAs))];
  return (
    <div class="list">
      <div class="title">
        <h1 class="service-name">{name}</h1>
        <p class="summary">
          The service {service} of the application {project} has {count(replicas.length, 'container')}.
        </p>
        <p class="facts">
          <span>{ports.length === 0 ? 'No port is registered.' : 'Its ports are registered as:'}</span>
          {ports.map((port) => (
            <a key={port} href={pageUrl('services', port)}>
              {port}
            </a>
          ))}
        </p>
      </div>
      <FindingList findings={props.findings} hasNodeLinks />
      <HeldTable
        kind="service-instances two-lines"
        label="Containers"
        head={namedCells('Container', 'State', 'Started', 'Image')}
        items={replicas}
        keyOf={({ report, container }) => JSON.stringify([report.node, container.id])}
        namesOf={({ report, container }) => [container.name, `on ${report.node}`]}
      >
        {({ key, isRemoved, item: { row, state, report } }, index) => (
          <NamedRow
            key={key}
            index={index}
            name={
              <a class="go" href={pageUrl('nodes', report.node)}>
                {row.container}
              </a>
            }
            note={`on ${report.node}`}
            health={isRemoved ? removedHealth : { state, label: row.state, line: row.notes.join(', ') }}
            third={row.startedAt && `${age(Date.parse(row.startedAt))} ago`}
            last={<small title={row.image}>{shortImage(describeImage(row))}</small>}
          />
        )}
      </HeldTable>
    </div>
  );
}
