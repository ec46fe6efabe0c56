// CKA_TOKEN is false by default, so a program can lose a key that it meant to keep.
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA } from '../../core/pkcs11.js';
import type { TraceFields } from '../../protocol/keyspan/pkcs11-trace.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { ObservedApplication } from '../observed-application.js';
import type { CallResult, ObservedRequest } from '../server/application.js';
import { describeTemplate } from './describe-values.js';

interface SessionObject {
  readonly names: TraceFields;
  readonly application: number;
  readonly session: number;
}

export const isName = ({ type }: P11Attribute): boolean => type === CKA.LABEL || type === CKA.ID;

export const hasWantedNames = (created: TraceFields, wanted: TraceFields): boolean =>
  ['CKA_LABEL', 'CKA_ID'].every((name) => !(name in wanted) || wanted[name] === created[name]);

export const listTemplates = ({ args }: ObservedRequest): P11Attribute[][] =>
  args.filter((arg) => Array.isArray(arg)) as P11Attribute[][];

const isOpen = (application: ObservedApplication, session: number): boolean =>
  (application.softHsm?.findSession(session) ?? application.findCluster?.(session)) !== undefined;

/** Remembers the last session objects that were created with a label or an id. */
export class SessionObjects {
  /** by application and handle */
  readonly #objects = new BoundedMap<SessionObject>(LIMITS.p11_trace_session_objects_max);

  noteCreation({ id }: ObservedApplication, request: ObservedRequest, result: CallResult): void {
    // a copy takes CKA_TOKEN from its original
    if (request.call === 'C_CopyObject') return;
    const templates = listTemplates(request);
    const handles = result.values?.slice(-templates.length) ?? [];
    for (const [at, template] of templates.entries()) {
      if (!template.some(isName)) continue;
      const names = describeTemplate(template.filter(isName));
      if (template.some(({ type, value }) => type === CKA.TOKEN && value === true)) {
        this.#forget(names);
      } else {
        const session = request.args[0] as number;
        this.#objects.set(`${id} ${handles[at] as number}`, { names, application: id, session });
      }
    }
  }

  noteDestruction({ id }: ObservedApplication, { args }: ObservedRequest): void {
    this.#objects.delete(`${id} ${args[1] as number}`);
  }

  /** Whether the last object with these names belongs to a session that the searcher lacks. */
  isLost(searcher: ObservedApplication, wanted: TraceFields): boolean {
    const last = [...this.#objects.values()].findLast(({ names }) => hasWantedNames(names, wanted));
    if (!last) return false;
    return last.application !== searcher.id || !isOpen(searcher, last.session);
  }

  /** Once a token object has these names, a search can fail only for another reason. */
  #forget(names: TraceFields): void {
    for (const [id, object] of this.#objects) {
      if (hasWantedNames(object.names, names)) this.#objects.delete(id);
    }
  }
}
