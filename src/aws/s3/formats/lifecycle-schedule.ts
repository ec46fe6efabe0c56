import { LIMITS } from '../../../core/limits.js';
import { invalidArgument, invalidRequest } from '../errors.js';
import { malformedXml, type XmlElement } from './xml-reader.js';

/** The order in which objects can move (S3 user guide, "Supported transitions"). */
const CLASSES = [
  'STANDARD_IA',
  'INTELLIGENT_TIERING',
  'ONEZONE_IA',
  'GLACIER_IR',
  'GLACIER',
  'DEEP_ARCHIVE',
] as const;
const MARKER = 'ExpiredObjectDeleteMarker';
const KEPT = 'NewerNoncurrentVersions';

/** A transition or an expiration. */
interface Step {
  /** for messages */
  readonly label: string;
  /** the position of its storage class; an expiration comes last */
  readonly rank: number;
  /** the element that says when it happens */
  readonly unit: string;
  readonly time: number;
}

/** Validates the transitions and the expiration of either current or noncurrent versions. */
export function checkSchedule(rule: XmlElement, transition: string, expiration: string): void {
  const actions = [...rule.all(transition), rule.find(expiration)];
  const steps = actions.flatMap((action) => (action && readStep(action)) ?? []);
  if (new Set(steps.map(({ unit }) => unit)).size > 1) {
    throw invalidRequest(
      "Found mixed 'Date' and 'Days' based Expiration and Transition actions in lifecycle rule",
    );
  }
  steps.sort((one, other) => one.rank - other.rank);
  for (const [at, { label, rank, unit, time }] of steps.entries()) {
    const earlier = steps[at - 1];
    if (earlier?.rank === rank) {
      throw invalidRequest(
        `'StorageClass' must be different for '${transition}' actions in same 'Rule'`,
      );
    }
    if (!earlier || earlier.time < time) continue;
    const message = `'${unit}' in the ${label} must be greater than '${unit}' in the`;
    throw invalidArgument(unit, `${message} ${earlier.label}`);
  }
}

/** @returns undefined for the removal of delete markers, which has no time */
function readStep(action: XmlElement): Step | undefined {
  const isTransition = action.name.endsWith('Transition');
  const isNoncurrent = action.name.startsWith('Noncurrent');
  const units = isNoncurrent ? ['NoncurrentDays'] : ['Days', 'Date'];
  if (action.name === 'Expiration') units.push(MARKER);
  action.only(...units, ...(isTransition ? ['StorageClass'] : []), ...(isNoncurrent ? [KEPT] : []));
  const [when, another] = action.children.filter(({ name }) => units.includes(name));
  if (!when || another) {
    throw malformedXml(`${action.name} must contain exactly one of ${units.join(', ')}`);
  }
  if (when.name === MARKER) return undefined;
  const [kept, max] = [action.find(KEPT)?.integer ?? 1, LIMITS.s3_noncurrent_versions_kept_max];
  if (kept < 1 || kept > max) throw invalidArgument(KEPT, `'${KEPT}' must be from 1 to ${max}`);
  const time = when.name === 'Date' ? readDate(when) : readDays(action, when);
  const step = { label: `${action.name} action`, rank: CLASSES.length, unit: when.name, time };
  if (!isTransition) return step;
  const target = action.require('StorageClass').choice(...CLASSES);
  const label = `${step.label} for StorageClass '${target}'`;
  return { ...step, label, rank: CLASSES.indexOf(target) };
}

/**
 * Only a transition can happen on the first day. That includes STANDARD_IA and ONEZONE_IA: older
 * guides require 30 days for them, but S3's model in AWS CLI 2.36 does not.
 */
export function readDays(action: XmlElement, { name, integer: days }: XmlElement): number {
  if (days >= 2 ** 31) throw malformedXml(`${name} is too large`);
  const mayBeZero = action.name.endsWith('Transition');
  if (days > 0 || (days === 0 && mayBeZero)) return days;
  const kind = mayBeZero ? 'nonnegative' : 'positive';
  throw invalidArgument(name, `'${name}' for ${action.name} action must be a ${kind} integer`);
}

const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/;

function readDate({ text }: XmlElement): number {
  const date = new Date(ISO_TIME.test(text) ? text : Number.NaN);
  if (Number.isNaN(date.getTime())) throw malformedXml('Date must be a time in ISO 8601 format');
  if (date.toISOString().endsWith('T00:00:00.000Z')) return date.getTime();
  throw invalidArgument('Date', "'Date' must be at midnight GMT");
}
