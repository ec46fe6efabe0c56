// What a row of `short-pages` shows, by the markers that the program did not follow. Pure.
import type { UnreadPages } from '../../protocol/keyspan/drill.js';
import { count } from '../analysis/record-text.js';

/** `kms:ListAliases` is `ListAliases` to an SDK. */
const nameAction = (call: string): string => call.replace(/^\w+:/, '');

/**
 * An empty page tells a program nothing, so to stop there is wrong whatever its exit code. The
 * calls do not show whether it had a reason to stop at a later page, or wanted no item at all.
 */
export const hasIgnoredList = (unread: UnreadPages | undefined): boolean =>
  unread !== undefined && unread.first > 0;

export function describeUnreadPages(call: string, unread: UnreadPages): string {
  const action = nameAction(call);
  const { first, firstOfOne, later } = unread;
  if (first + firstOfOne > 0) {
    const pages = count(first + firstOfOne, 'empty first page');
    return `The program never followed the marker of ${pages} of ${action}.`;
  }
  if (later > 0) return `The program stopped before the last page of ${action}.`;
  return `The program requested every page of ${action}, so check how it combines their items.`;
}

/** For a row that has passed. */
export function warnOfUnreadPages(call: string, unread: UnreadPages): string | undefined {
  if (unread.firstOfOne > 0) {
    return (
      `The program asked ${nameAction(call)} for one item, got none, and never followed the ` +
      'marker. That is right only if it wanted to test its access.'
    );
  }
  if (unread.later === 0) return undefined;
  return `${describeUnreadPages(call, unread)} That is right only if it had found what it needed.`;
}

export function advisePaginator(call: string): string {
  const action = nameAction(call);
  const inPython = action.replaceAll(/(?<=.)[A-Z]/g, '_$&').toLowerCase();
  const inJava = action.replace(/^./, (letter) => letter.toLowerCase());
  return (
    `Read every page with the SDK's paginator: get_paginator("${inPython}") in Python, ` +
    `paginate${action} in JavaScript, New${action}Paginator in Go, or ${inJava}Paginator in ` +
    'Java. With the AWS CLI, omit --no-paginate, and use --output json, because --output text ' +
    'applies --query to each page. A higher limit does not help.'
  );
}
