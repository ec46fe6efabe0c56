import { effect } from '@preact/signals';
import { useState } from 'preact/hooks';
import { GROUPS, PAGES, type PageEntry } from './pages.js';
import { currentPage, link, params } from './state/route.js';

/** The links to all pages. On a phone they are behind a button. */
export function Navigation({ current }: { current: PageEntry }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" class="menu" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Menu
      </button>
      <nav aria-label="Pages" onClick={() => setOpen(false)}>
        {GROUPS.map((group) => (
          <Group key={group} name={group} current={current} />
        ))}
      </nav>
    </>
  );
}

/** The pages that show one cluster, and the parameter that names it. */
const CLUSTER_PARAMETERS: Readonly<Record<string, string>> = {
  cluster: 'id',
  initialization: 'cluster',
  users: 'cluster',
  review: 'cluster',
};

/** What was typed on the pages whose fields are in the address. */
const typed = new Map<string, typeof params.value>([
  ['access', {}],
  ['audit', {}],
]);
effect(() => {
  if (typed.has(currentPage.value)) typed.set(currentPage.value, params.value);
});

/** The link to Initialization always offers a new cluster. */
function linkKeepingView(path: string): string {
  if (typed.has(path))
    return link(path, path === currentPage.value ? params.value : typed.get(path));
  const [from, to] = [CLUSTER_PARAMETERS[currentPage.value], CLUSTER_PARAMETERS[path]];
  const isKept = from && to && path !== 'initialization';
  return link(path, isKept ? { [to]: params.value[from] } : {});
}

function Group({ name, current }: { name: string; current: PageEntry }) {
  const pages = PAGES.filter(({ group }) => group === name);
  return pages.length === 0 ? null : (
    <div role="group" aria-label={`Pages: ${name}`}>
      <p aria-hidden="true">{name}</p>
      {pages.map(({ path, title, icon }) => (
        <a
          key={path}
          href={linkKeepingView(path)}
          aria-current={path === current.path ? 'page' : undefined}
        >
          <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
            <path d={icon} />
          </svg>
          {title}
        </a>
      ))}
    </div>
  );
}
