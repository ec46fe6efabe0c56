import type { ComponentChildren as Children } from 'preact';
import { printableName } from '../../../core/text/printable-text.js';
import { shownCommand } from '../state/actions.js';
import type { ApiError } from '../state/api.js';
import { useSettled } from '../state/query.js';
import { link } from '../state/route.js';
import { Empty, Page } from './layout.js';

interface NotFoundProps {
  readonly noun: string;
  /** as the address has it */
  readonly name: string;
  /** a link to the list of such things */
  readonly list: Children;
  readonly children?: Children;
}

/** Whether a query failed because the name in the address is unknown, or cannot be a name. */
export const isUnknown = (error: ApiError | undefined): boolean =>
  /^(?:NotFound|InvalidArn|Validation)Exception$/.test(error?.code ?? '');

/** Says that the address names something that does not exist. */
export function NotFound({ noun, name, list, children }: NotFoundProps) {
  // what a button deletes is gone before its action ends and leads to another address
  const isLeaving = useSettled(shownCommand.value?.phase === 'running');
  if (isLeaving) return null;
  return (
    <Page title={`${noun.charAt(0).toUpperCase()}${noun.slice(1)} not found`}>
      <div class="panel">
        <Empty title={`There is no ${noun} ${printableName(name)}`} action={list}>
          {children}
        </Empty>
      </div>
    </Page>
  );
}

/** Showing another cluster in its place would aim the page's buttons at that one. */
export const ClusterNotFound = ({ id }: { id: string }) => (
  <NotFound noun="cluster" name={id} list={<a href={link('cluster')}>All clusters</a>}>
    If it was deleted, you can restore one of{' '}
    <a href={link('backups', { 'backups.filter': id })}>its backups</a>.
  </NotFound>
);
