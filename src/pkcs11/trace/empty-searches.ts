// A search that finds nothing succeeds, and the program fails later with an error of its own.
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA } from '../../core/pkcs11.js';
import { PKCS11_CREATIONS } from '../../protocol/keyspan/call-kinds.js';
import type { TracedCall, TraceFields } from '../../protocol/keyspan/pkcs11-trace.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { describeProgram } from '../../protocol/p11/frames.js';
import type { ObservedApplication } from '../observed-application.js';
import type { CallResult, ObservedRequest } from '../server/application.js';
import { nameFunction } from './describe-call.js';
import { describeTemplate } from './describe-values.js';

interface EmptySearch {
  readonly template: TraceFields;
  readonly call: TracedCall;
}

const isName = ({ type }: P11Attribute): boolean => type === CKA.LABEL || type === CKA.ID;

/**
 * Keeps the last searches for a label or an id that found nothing. Other searches are left out,
 * because libraries list each class of objects when they start.
 */
export class EmptySearches {
  /** the templates of the searches that have returned no result yet, by application and session */
  readonly #begun = new BoundedMap<TraceFields>(LIMITS.p11_trace_searches_max);
  readonly #empty = new BoundedMap<EmptySearch>(LIMITS.p11_last_refusals_max);

  /** the C_FindObjectsInit of each, oldest first */
  get calls(): TracedCall[] {
    return Array.from(this.#empty.values(), ({ call }) => call);
  }

  /** Takes note of a call that has succeeded. */
  note(application: ObservedApplication, request: ObservedRequest, result: CallResult): void {
    if (request.call === 'C_FindObjectsInit') this.#begin(application, request);
    else if (request.call === 'C_FindObjects') this.#noteResult(application, request, result);
    else if (this.#empty.size > 0 && PKCS11_CREATIONS.test(nameFunction(request))) {
      this.#forgetCreated(request);
    }
  }

  #begin({ id }: ObservedApplication, { args }: ObservedRequest): void {
    const [session, template] = args as [number, P11Attribute[] | undefined];
    // the request's bytes are valid only until the next call
    if (template?.some(isName)) this.#begun.set(`${id} ${session}`, describeTemplate(template));
    else this.#begun.delete(`${id} ${session}`);
  }

  #noteResult(
    application: ObservedApplication,
    request: ObservedRequest,
    result: CallResult,
  ): void {
    const [session, capacity] = request.args as [number, number];
    const template = this.#begun.get(`${application.id} ${session}`);
    if (!template) return;
    this.#begun.delete(`${application.id} ${session}`);
    const found = result.values?.[0];
    // without a buffer, the reply has the number of objects
    const isEmpty = Array.isArray(found) ? found.length === 0 && capacity > 0 : found === 0;
    if (!isEmpty) return;
    const call = {
      time: new Date().toISOString(),
      application: application.id,
      ...describeProgram(application.program),
      function: 'C_FindObjectsInit',
      arguments: { session, template },
      results: {},
      rv: 'CKR_OK',
      reason: `the search found nothing. ${adviseOnSearch(application, session, template)}`,
    };
    const id = JSON.stringify([call.pid, template]);
    this.#empty.delete(id);
    this.#empty.set(id, { template, call });
  }

  /** Programs often look for a key in order to create it if it is missing. */
  #forgetCreated({ args }: ObservedRequest): void {
    const templates = args.filter((arg) => Array.isArray(arg)) as P11Attribute[][];
    const created = templates.map((template) => describeTemplate(template.filter(isName)));
    for (const [id, { template }] of this.#empty) {
      if (created.some((names) => hasWantedNames(names, template))) this.#empty.delete(id);
    }
  }
}

const hasWantedNames = (created: TraceFields, wanted: TraceFields): boolean =>
  ['CKA_LABEL', 'CKA_ID'].every((name) => !(name in wanted) || wanted[name] === created[name]);

function adviseOnSearch(
  application: ObservedApplication,
  session: number,
  { CKA_LABEL: label }: TraceFields,
): string {
  if (isLoggedOut(application, session)) {
    return 'The session is not logged in, so it sees no private objects';
  }
  if (typeof label === 'string' && (label.endsWith('\0') || label !== label.trimEnd())) {
    return 'The label ends with a NUL byte or white space, which must match too';
  }
  return 'Check each attribute, the token, and whether this user can see the object';
}

function isLoggedOut(application: ObservedApplication, session: number): boolean {
  if (!application.softHsm) return application.isLoggedIn?.(session) === false;
  const state = application.softHsm.findSession(session);
  return state !== undefined && state.user === undefined;
}
