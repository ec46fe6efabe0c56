// What a row of `short-pages` shows, by the markers that the program did not follow. Pure.
import type { UnreadPages } from '../../../protocol/keyspan/drill/drill.js';
import { count } from '../../analysis/record-text.js';
import type { ObservedRun } from '../observed-run.js';

/** `kms:ListAliases` is `ListAliases` to an SDK. */
const nameAction = (call: string): string => call.replace(/^\w+:/, '');

/**
 * An empty page tells a program nothing, so to stop there is wrong whatever its exit code. The
 * calls do not show whether it had a reason to stop at a later page, or wanted no item at all.
 */
export const hasIgnoredList = (unread: UnreadPages | undefined): boolean =>
  unread !== undefined && countIgnored(unread) > 0;

const countIgnored = ({ first, second }: UnreadPages): number => first + second;
const countUnread = (unread: UnreadPages): number =>
  countIgnored(unread) + unread.firstOfOne + unread.later;

/** A key has far fewer policies than fit on a page, so a program may rely on getting them all. */
export const hasOnlyOnePage = (call: string): boolean => call === 'kms:ListKeyPolicies';

export function describeUnreadPages(call: string, unread: UnreadPages): string {
  const action = nameAction(call);
  const { first, firstOfOne, second, later } = unread;
  if (first + firstOfOne > 0) {
    const pages = count(first + firstOfOne, 'empty first page');
    return `The program never followed the marker of ${pages} of ${action}.`;
  }
  if (second > 0) {
    const pages = count(second, 'empty second page');
    return `The program never followed the marker of ${pages} of ${action}. It needs a loop.`;
  }
  if (later > 0) return `The program stopped before the last page of ${action}.`;
  return `The program requested every page of ${action}, so check how it combines their items.`;
}

/** For a row that has passed. */
export function warnOfUnreadPages(
  call: string,
  unread: UnreadPages,
  run: ObservedRun,
): string | undefined {
  if (hasOnlyOnePage(call)) return warnOfOnlyPage(call, unread, run);
  if (unread.firstOfOne > 0) {
    return (
      `The program asked ${nameAction(call)} for one item, got none, and never followed the ` +
      'marker. That is right only if it wanted to test its access.'
    );
  }
  if (unread.later === 0) return undefined;
  return `${describeUnreadPages(call, unread)} That is right only if it had found what it needed.`;
}

function warnOfOnlyPage(call: string, unread: UnreadPages, run: ObservedRun): string | undefined {
  const hasFailed = run.probes ? run.probes.ending !== 'passed' : run.isHung || run.code !== 0;
  if (!hasFailed && countUnread(unread) === 0) return undefined;
  const action = nameAction(call);
  const seen = hasFailed
    ? `The command failed when ${action} had short pages.`
    : describeUnreadPages(call, unread);
  return `${seen} The row passes, because in AWS ${action} never has a second page.`;
}

/** A baseline cannot tell two lists of one action apart, but it knows how many were unread. */
export const hasMoreUnreadPages = (unread: UnreadPages, accepted: UnreadPages): boolean =>
  countIgnored(unread) > countIgnored(accepted) || countUnread(unread) > countUnread(accepted);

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
