// How the requests of the CloudHSM API count under `--require-waits`.
import { lastPart } from '../../core/arn.js';
import { isKeyspanError } from '../../core/errors.js';
import type { BlockableRequest, SlowStep } from '../../core/tasks/required-waits.js';
import type { AwsCaller } from '../endpoint/service.js';
import { isOwn, type CloudHsmParts } from './operation.js';
import { readFilters, type FilterTable } from './filters.js';

type Params = Partial<Record<string, string>>;

/** Describes a request by its parameters, so that only the same request counts as its retry. */
export function toBlockableRequest(
  { control, backups }: CloudHsmParts,
  { action, params }: { readonly action: string; readonly params: Params },
  caller: AwsCaller,
): BlockableRequest {
  const { ClusterId, BackupId, SourceBackupId, ResourceArn } = params;
  const findObstacles = (error: unknown): SlowStep[] => {
    if (!isKeyspanError(error, 'CloudHsmInvalidRequestException')) return [];
    const backup = backups.find(lastPart(BackupId ?? SourceBackupId ?? ResourceArn ?? ''));
    if (backup) return backups.listSlowSteps(backup);
    return control.listSlowSteps((record) => record.id === ClusterId && isOwn(record, caller));
  };
  return { identity: [action, params], findObstacles };
}

interface PageRequest<T> {
  readonly table: FilterTable<T>;
  readonly filters: ReadonlyMap<string, readonly string[]> | undefined;
  readonly size: number;
}

/**
 * Selects the items that one page of a Describe action asks about: those that it shows, and those
 * that only its filter on the state hides. Reading all pages selects each item once.
 * @param items in order, from the start of the page
 */
export function selectPolled<T>(
  items: readonly T[],
  { table, filters, size }: PageRequest<T>,
  nowMs: number,
): T[] {
  const isShown = readFilters(filters, table);
  const shown = items.filter((item) => isShown(item, nowMs));
  const last = shown.length > size ? shown[size - 1] : undefined;
  const inRange = last === undefined ? items : items.slice(0, items.indexOf(last) + 1);
  const otherFilters = new Map(filters);
  otherFilters.delete('states');
  const isAskedAbout = readFilters(otherFilters, table);
  return inRange.filter((item) => isAskedAbout(item, nowMs));
}
