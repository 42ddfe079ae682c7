/**
 * An area chart of all services. Each point is a service, its height shows the number of instances, and failing
 * services are labelled.
 */
import type { JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { bySeverity, isHealthy, type ServiceRow } from '../../../views/index.ts';
import { shapeOf, stateClasses } from '../../components/status-icon.tsx';
import { navigate, pageUrl } from '../../router.ts';

const height = 164;
/** The y coordinate of the baseline, above the axis letters, in px. */
const baseline = height - 16;
/**
 * The minimum width of a point, in px. If there are too many services for this width, neighbouring services share one
 * point.
 */
const pointPx = 3;
/** The maximum number of labels that stay legible. */
const namesMax = 12;
const nameGapPx = 18;
/** The maximum number of markers for failing services. More would merge into a line. */
const markersMax = 500;

export function ClusterChart({ services }: { readonly services: readonly ServiceRow[] }): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.round(entry?.contentRect.width ?? 0)));
    observer.observe(frame.current!);
    return () => observer.disconnect();
  }, []);
  const byName = useMemo(() => [...services].sort((a, b) => (a.name < b.name ? -1 : 1)), [services]);
  return (
    <div ref={frame} class="profile-frame">
      {width > 0 && <Drawing services={byName} width={width} />}
    </div>
  );
}

function Drawing({
  services,
  width,
}: {
  readonly services: readonly ServiceRow[];
  readonly width: number;
}): JSX.Element {
  const group = Math.ceil((pointPx * services.length) / width);
  const step = (width * group) / services.length;
  const top = ({ instances }: ServiceRow): number =>
    baseline - 2 - Math.min(60, 10 * Math.log2(Math.max(1, instances)));
  const points = Array.from({ length: Math.ceil(services.length / group) }, (_, index): readonly [number, number] => [
    (index + 0.5) * step,
    Math.min(...services.slice(index * group, (index + 1) * group).map(top)),
  ]);
  const line = smoothPath(points, width);
  const failing = services
    .map((service, index) => ({ service, index }))
    .filter(({ service }) => !isHealthy(service.state))
    .sort((a, b) => bySeverity(a.service.state, b.service.state));
  const labelled = chooseLabels(failing, services.length).sort((a, b) => a.index - b.index);
  let taken = -nameGapPx;
  return (
    <svg
      class="profile"
      viewBox={`0 0 ${width} ${height}`}
      height={height}
      role="group"
      aria-label="Chart of instances per service, sorted by name. Unhealthy services are labelled."
    >
      <path class="area" d={`${line}V${height}H0Z`} />
      <path class="profile-line" d={line} />
      {letters(services, width).map(({ letter, x }) => (
        <text key={letter} class="letter" x={x} y={height - 4}>
          {letter}
        </text>
      ))}
      {failing.slice(0, markersMax).map(({ service, index }) => {
        const [x, y] = points[Math.floor(index / group)]!;
        return (
          <circle key={service.name} class={stateClasses[service.state]} cx={x} cy={y} r={2} fill="currentColor" />
        );
      })}
      {labelled.map(({ service, index }) => {
        const [x, y] = points[Math.floor(index / group)]!;
        const left = Math.max(x, taken + nameGapPx);
        taken = left;
        const isNearRightEdge = left > width - 110;
        const target = pageUrl('services', service.name);
        return (
          <a
            key={service.name}
            href={target}
            class={stateClasses[service.state]}
            onClick={(event) => {
              event.preventDefault();
              navigate(target);
            }}
          >
            <path class="label-line" d={`M${x.toFixed(1)} ${(y - 9).toFixed(1)}L${left.toFixed(1)} 76`} fill="none" />
            <g transform={`translate(${(x - 6).toFixed(1)} ${(y - 13).toFixed(1)}) scale(.75)`} fill="currentColor">
              {shapeOf(service.state)}
            </g>
            <text
              transform={`translate(${left.toFixed(1)} 72) rotate(${isNearRightEdge ? 50 : -50})`}
              text-anchor={isNearRightEdge ? 'end' : undefined}
            >
              {service.name.length > 18 ? `${service.name.slice(0, 17)}…` : service.name}
            </text>
          </a>
        );
      })}
      {failing.length > namesMax && (
        <text class="letter" x={width - 90} y={14}>
          and {failing.length - namesMax} more
        </text>
      )}
    </svg>
  );
}

/**
 * Chooses the failing services to label. The first pass takes only services that are far enough apart, so that labels
 * spread across the chart. The second pass fills the remaining places in the given order.
 */
function chooseLabels<T extends { readonly index: number }>(failing: readonly T[], all: number): T[] {
  const chosen: T[] = [];
  for (const gap of [all / (2 * namesMax), 0]) {
    for (const each of failing) {
      if (chosen.length === namesMax) return chosen;
      if (chosen.includes(each)) continue;
      if (chosen.every(({ index }) => Math.abs(index - each.index) >= gap)) chosen.push(each);
    }
  }
  return chosen;
}

/**
 * Builds a smooth SVG path from quadratic Bézier curves. Each point is a control point, and the curves join midway
 * between adjacent points.
 */
function smoothPath(points: readonly (readonly [number, number])[], width: number): string {
  const curves = points.map(([x, y], index) => {
    const [nextX, nextY] = points[index + 1] ?? [width, y];
    return `Q${x.toFixed(1)} ${y.toFixed(1)} ${((x + nextX) / 2).toFixed(1)} ${((y + nextY) / 2).toFixed(1)}`;
  });
  return `M0 ${points[0]![1].toFixed(1)}${curves.join('')}H${width}`;
}

/**
 * Returns the x-axis labels, which are the first letters of the service names. Labels that would overlap are omitted.
 */
function letters(services: readonly ServiceRow[], width: number): readonly { letter: string; x: number }[] {
  const found: { letter: string; x: number }[] = [];
  const seen = new Set<string>();
  let free = 4;
  for (const [index, { name }] of services.entries()) {
    const letter = name.slice(0, 1).toLowerCase();
    const x = ((index + 0.5) / services.length) * width;
    if (seen.has(letter)) continue;
    seen.add(letter);
    if (x < free) continue;
    found.push({ letter, x: Math.round(x) });
    free = x + 14;
  }
  return found;
}
