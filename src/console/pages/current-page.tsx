import type { ComponentType } from 'preact';
import { useErrorBoundary, useLayoutEffect, useState } from 'preact/hooks';
import { Empty, Notice, Page } from './components/layout.js';
import type { PageEntry } from './pages.js';
import { clearCommandBar } from './state/actions.js';
import { connection } from './state/live.js';

const loaded = new Map<PageEntry, ComponentType>();

/** Shows a page, after fetching its code if this is the first visit. */
export function CurrentPage({ page }: { page: PageEntry }) {
  const [error] = useErrorBoundary() as [unknown, unknown];
  const [Content, setContent] = useState(() => loaded.get(page));
  useLayoutEffect(() => {
    document.title = `${page.title} · Keyspan`;
    void page
      .load()
      .catch(() => () => <NotLoaded title={page.title} />)
      .then((component) => {
        loaded.set(page, component);
        setContent(() => component);
      });
    return clearCommandBar;
  }, [page]);
  if (error instanceof Error) return <Empty title="This page failed">{error.message}</Empty>;
  return Content ? <Content /> : null;
}

/** Browsers remember a failed import, so only a reload tries again. */
const NotLoaded = ({ title }: { title: string }) => (
  <Page title={title}>
    <Notice tone="bad" role="alert">
      <strong>This page could not be loaded.</strong> The daemon was stopped, or has been upgraded
      since you opened the console. Reload the console while the daemon is running.
    </Notice>
    <div>
      <button
        type="button"
        aria-disabled={connection.value !== 'open'}
        onClick={() => connection.value === 'open' && location.reload()}
      >
        Reload
      </button>
    </div>
  </Page>
);
