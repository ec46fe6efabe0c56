// The failure `short-pages`: a list begins with two empty pages, and goes on with one item a page.
import { isKitKeyId } from '../../../auth/callers/role-keys.js';
import { deadlineIn, hasPassed, type Deadline } from '../../../core/deadline.js';
import type { ApplicationCall, ListRequest } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { UnreadPages } from '../../../protocol/keyspan/drill/drill.js';

type Fields = Readonly<Record<string, unknown>>;

/** The fields with which a service pages its lists. */
interface Paging {
  readonly marker: string;
  readonly limit: string;
  /** the fields of a response that is not the last */
  readonly announce: (marker: string) => Fields;
  readonly next: string;
}

const KMS: Paging = {
  marker: 'Marker',
  limit: 'Limit',
  next: 'NextMarker',
  announce: (NextMarker) => ({ NextMarker, Truncated: true }),
};
const CLOUDHSM: Paging = {
  marker: 'NextToken',
  limit: 'MaxResults',
  next: 'NextToken',
  announce: (NextToken) => ({ NextToken }),
};

interface List extends Paging {
  readonly items: string;
  /** whether a request names what it wants, and so is answered whole */
  readonly isLookup?: (params: Fields) => boolean;
}

const hasAny =
  (...names: string[]) =>
  (params: Fields): boolean =>
    names.some((name) => params[name] !== undefined && params[name] !== null);

const filtersBy =
  (name: string) =>
  ({ Filters }: Fields): boolean => {
    const ids = (Filters as Fields | null | undefined)?.[name];
    return Array.isArray(ids) && ids.length > 0;
  };

const LISTS = new Map<string, List>(
  Object.entries({
    'kms:DescribeCustomKeyStores': {
      ...KMS,
      items: 'CustomKeyStores',
      isLookup: hasAny('CustomKeyStoreId', 'CustomKeyStoreName'),
    },
    'kms:ListAliases': { ...KMS, items: 'Aliases' },
    'kms:ListGrants': { ...KMS, items: 'Grants', isLookup: hasAny('GrantId') },
    'kms:ListKeyPolicies': { ...KMS, items: 'PolicyNames' },
    'kms:ListKeyRotations': { ...KMS, items: 'Rotations' },
    'kms:ListKeys': { ...KMS, items: 'Keys' },
    'kms:ListResourceTags': { ...KMS, items: 'Tags' },
    'kms:ListRetirableGrants': { ...KMS, items: 'Grants' },
    'cloudhsm:DescribeBackups': { ...CLOUDHSM, items: 'Backups', isLookup: filtersBy('backupIds') },
    'cloudhsm:DescribeClusters': {
      ...CLOUDHSM,
      items: 'Clusters',
      isLookup: filtersBy('clusterIds'),
    },
    'cloudhsm:ListTags': { ...CLOUDHSM, items: 'TagList' },
  }),
);

export const isPagedList = (call: string): boolean => LISTS.has(call);

/**
 * Whether the next page is empty, a serial number by which each page is known, and the service's
 * own marker if there is one.
 */
const MARKER = /^(empty|page)-(\d+)-(.*)$/;

interface OpenMarker {
  readonly kind: keyof UnreadPages;
  readonly due: Deadline;
}

interface ShortPagesParts {
  /** the actions whose lists get short pages; none in other runs, which only note the lists */
  readonly actions: readonly string[];
  /** called for each empty first page */
  readonly noteInjection: (call: ApplicationCall) => void;
}

export class ShortPages {
  /** the actions with which the run has listed something */
  readonly listed = new Set<string>();
  /** the same for a kit's own clients. A test may rely on the size of its own account */
  readonly listedByKit = new Set<string>();
  /** the actions that have had a short page */
  readonly shortened = new Set<string>();
  readonly #unread = { first: 0, firstOfOne: 0, second: 0, later: 0 };
  /** the markers that have not been followed, by their serial numbers */
  readonly #open = new BoundedMap<OpenMarker>(LIMITS.drill_open_markers_max);
  readonly #parts: ShortPagesParts;
  #serial = 0;

  constructor(parts: ShortPagesParts) {
    this.#parts = parts;
  }

  get unread(): UnreadPages | undefined {
    return this.#parts.actions.length === 0 ? undefined : { ...this.#unread };
  }

  get overdue(): UnreadPages | undefined {
    if (this.#parts.actions.length === 0) return undefined;
    const counts = { ...this.#unread };
    for (const { kind, due } of this.#open.values()) {
      if (!hasPassed(due)) counts[kind] -= 1;
    }
    return counts;
  }

  /** @throws the service's error, since it performs every request */
  async answer(call: ApplicationCall, { params, perform }: ListRequest): Promise<object> {
    const list = LISTS.get(call.name);
    const isObject = typeof params === 'object' && params !== null;
    if (!list || !isObject || list.isLookup?.(params as Fields)) return await perform(params);
    const { [list.marker]: marker, ...others } = params as Fields;
    const [, prefix, serial, ownMarker] = (typeof marker === 'string' && MARKER.exec(marker)) || [];
    if (serial !== undefined) {
      const oneItem = {
        ...others,
        [list.limit]: 1,
        ...(ownMarker && { [list.marker]: ownMarker }),
      };
      const page = (await perform(oneItem)) as Fields;
      this.#noteFollowed(serial);
      if (prefix === 'empty') return this.#createEmptyPage(list, 'second');
      const next = page[list.next];
      return typeof next === 'string' ? { ...page, ...this.#announce(list, 'later', next) } : page;
    }
    const page = await perform(params);
    const isFromKit = isKitKeyId(call.kms?.accessKeyId ?? '');
    (isFromKit ? this.listedByKit : this.listed).add(call.name);
    const isFirst = marker === undefined || marker === null;
    if (isFromKit || !isFirst || !this.#parts.actions.includes(call.name)) return page;
    this.shortened.add(call.name);
    this.#parts.noteInjection(call);
    return this.#createEmptyPage(list, others[list.limit] === 1 ? 'firstOfOne' : 'first');
  }

  #createEmptyPage(list: List, kind: keyof UnreadPages): Fields {
    return { [list.items]: [], ...this.#announce(list, kind, '') };
  }

  #announce({ announce }: List, kind: keyof UnreadPages, ownMarker: string): Fields {
    this.#serial += 1;
    this.#open.set(String(this.#serial), { kind, due: deadlineIn(LIMITS.drill_marker_grace_ms) });
    this.#unread[kind] += 1;
    const isFirst = kind === 'first' || kind === 'firstOfOne';
    return announce(`${isFirst ? 'empty' : 'page'}-${this.#serial}-${ownMarker}`);
  }

  #noteFollowed(serial: string): void {
    const kind = this.#open.get(serial)?.kind;
    // a program may follow a marker twice, for example when it repeats a request
    if (kind === undefined) return;
    this.#open.delete(serial);
    this.#unread[kind] -= 1;
  }
}
