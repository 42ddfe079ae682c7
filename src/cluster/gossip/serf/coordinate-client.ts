/**
 * Estimates this node's network coordinate with the Vivaldi algorithm. Each measured round-trip time moves the
 * coordinate toward or away from the peer. The step is weighted by the node's own error estimate. The algorithm has
 * three extensions:
 * - The height models the latency of the node's access link.
 * - The adjustment is an offset for latency that Euclidean distance cannot express.
 * - Gravity is a weak force toward the origin, which prevents all coordinates from drifting together.
 */
import type { Random } from '../../../base/interfaces/index.ts';
import {
  type Coordinate,
  coordinateDimensions,
  coordinateDistance,
  unmeasuredCoordinate,
} from '../../../base/model/index.ts';

/** The maximum error, which is also the initial value. */
const errorMax = unmeasuredCoordinate.Error;
/**
 * Vivaldi's tuning factors. `errorShare` (ce) controls how much one measurement changes the error estimate, and
 * `forceShare` (cc) controls how far it moves the position.
 */
const errorShare = 0.25;
const forceShare = 0.25;
/** The number of samples averaged for the adjustment. */
const adjustmentWindow = 20;
/** The minimum height, in seconds. */
const heightMin = unmeasuredCoordinate.Height;
/** The number of round-trip times kept per node. Their median filters out single outliers. */
const latencyFilterSize = 3;
/** Scales the force that pulls a coordinate toward the origin. The force is `(distance / gravityRho)²` seconds. */
const gravityRho = 150;
/** Values below this many seconds are treated as zero. */
const zeroThreshold = 1e-6;
/** The longest accepted round-trip time, in seconds. */
const roundTripSecondsMax = 10;

/** Returns whether the coordinate is finite and has the expected number of dimensions. */
export function isUsableCoordinate({ Vec, Error, Adjustment, Height }: Coordinate): boolean {
  return Vec.length === coordinateDimensions && [...Vec, Error, Adjustment, Height].every(Number.isFinite);
}

export class CoordinateClient {
  readonly #random: Random;
  readonly #latencies = new Map<string, number[]>();
  readonly #adjustments: number[] = Array.from({ length: adjustmentWindow }, () => 0);
  #adjustmentIndex = 0;
  #coordinate: Coordinate = unmeasuredCoordinate;
  #resets = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  get coordinate(): Coordinate {
    return this.#coordinate;
  }

  /** The number of times that the coordinate became invalid and was reset. */
  get resets(): number {
    return this.#resets;
  }

  /**
   * Applies one round-trip measurement to `node`, whose reported coordinate is `other`.
   * @returns The reason for rejecting the measurement, or null.
   */
  update(node: string, other: Coordinate, roundTripSeconds: number): string | null {
    if (other.Vec.length !== coordinateDimensions) return 'the coordinate has a wrong number of dimensions';
    if (!isUsableCoordinate(other)) return 'the coordinate is not finite';
    if (!(roundTripSeconds >= 0 && roundTripSeconds <= roundTripSecondsMax)) {
      return `the round trip time of ${roundTripSeconds} s is not in [0, ${roundTripSecondsMax}]`;
    }
    const seconds = this.#median(node, roundTripSeconds);
    this.#updateVivaldi(other, seconds);
    this.#updateAdjustment(other, seconds);
    this.#applyGravity();
    if (!isUsableCoordinate(this.#coordinate)) {
      this.#coordinate = unmeasuredCoordinate;
      this.#resets++;
    }
    return null;
  }

  /** Discards the measurements of a removed node. */
  forget(node: string): void {
    this.#latencies.delete(node);
  }

  #median(node: string, seconds: number): number {
    const latencies = this.#latencies.get(node) ?? [];
    latencies.push(seconds);
    if (latencies.length > latencyFilterSize) latencies.shift();
    this.#latencies.set(node, latencies);
    return latencies.toSorted((a, b) => a - b)[Math.floor(latencies.length / 2)]!;
  }

  #updateVivaldi(other: Coordinate, measuredSeconds: number): void {
    const own = this.#coordinate;
    const seconds = Math.max(measuredSeconds, zeroThreshold);
    const distance = wholeNanoseconds(coordinateDistance(own, other));
    const relativeError = Math.abs(distance - seconds) / seconds;
    const weight = own.Error / Math.max(own.Error + other.Error, zeroThreshold);
    const error = Math.min(errorMax, errorShare * weight * relativeError + own.Error * (1 - errorShare * weight));
    this.#applyForce(forceShare * weight * (seconds - distance), other, { ...own, Error: error });
  }

  #updateAdjustment(other: Coordinate, seconds: number): void {
    this.#adjustments[this.#adjustmentIndex] = seconds - rawDistance(this.#coordinate, other);
    this.#adjustmentIndex = (this.#adjustmentIndex + 1) % adjustmentWindow;
    const sum = this.#adjustments.reduce((total, sample) => total + sample, 0);
    this.#coordinate = { ...this.#coordinate, Adjustment: sum / (2 * adjustmentWindow) };
  }

  #applyGravity(): void {
    const distance = wholeNanoseconds(coordinateDistance(unmeasuredCoordinate, this.#coordinate));
    this.#applyForce(-((distance / gravityRho) ** 2), unmeasuredCoordinate, this.#coordinate);
  }

  /** Moves `own` away from `other` by a force in seconds. A negative force moves it closer. */
  #applyForce(force: number, other: Coordinate, own: Coordinate): void {
    const { unit, magnitude } = this.#direction(own.Vec, other.Vec);
    this.#coordinate = Object.freeze({
      ...own,
      Vec: Object.freeze(own.Vec.map((value, i) => value + unit[i]! * force)),
      Height:
        magnitude > zeroThreshold
          ? Math.max(heightMin, ((own.Height + other.Height) * force) / magnitude + own.Height)
          : own.Height,
    });
  }

  /** Returns the unit vector from `b` to `a`. If they coincide, the direction is random and the magnitude is 0. */
  #direction(a: readonly number[], b: readonly number[]): { unit: readonly number[]; magnitude: number } {
    const difference = a.map((value, i) => value - b[i]!);
    const magnitude = length(difference);
    if (magnitude > zeroThreshold) return { unit: difference.map((value) => value * (1 / magnitude)), magnitude };
    const randomVector = difference.map(() => this.#random.next() - 0.5);
    const randomLength = length(randomVector);
    if (randomLength > zeroThreshold) {
      return { unit: randomVector.map((value) => value * (1 / randomLength)), magnitude: 0 };
    }
    return { unit: difference.map((_, i) => (i === 0 ? 1 : 0)), magnitude: 0 };
  }
}

function length(vector: readonly number[]): number {
  return Math.sqrt(vector.reduce((sum, value) => sum + value * value, 0));
}

function rawDistance(a: Coordinate, b: Coordinate): number {
  return length(a.Vec.map((value, i) => value - b.Vec[i]!)) + a.Height + b.Height;
}

/** Serf truncates distance estimates to whole nanoseconds. Doing the same keeps the results identical. */
function wholeNanoseconds(seconds: number): number {
  return Math.trunc(seconds * 1e9) / 1e9;
}
