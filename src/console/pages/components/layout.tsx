import { createContext, type ComponentChildren as Children } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import type { ApiError } from '../state/api.js';
import { focusNewView } from '../state/route.js';
import { Shape, type Tone } from './status.js';

interface PageProps {
  readonly title: string;
  /** shown beside the title */
  readonly badge?: Children;
  readonly summary?: Children;
  readonly actions?: Children;
  readonly children?: Children;
}

export function Page({ title, badge, summary, actions, children }: PageProps) {
  // a view may appear only after its code or its data has arrived
  useLayoutEffect(focusNewView, []);
  return (
    <>
      <div class="page-head">
        <div>
          <div class="row">
            <h1 tabIndex={-1}>{title}</h1>
            {badge}
          </div>
          {summary && <p class="muted">{summary}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </div>
      {children}
    </>
  );
}

interface PanelProps {
  readonly title: string;
  /** a remark or controls at the right of the title */
  readonly aside?: Children;
  /** without padding, for a table */
  readonly flush?: boolean;
  readonly children?: Children;
}

/** It tells apart the drafts of two forms whose fields have the same labels. */
export const PanelTitle = createContext('');

export const Panel = ({ title, aside, flush, children }: PanelProps) => (
  <section class="panel">
    <header>
      <h2>{title}</h2>
      {aside && <div class="row muted">{aside}</div>}
    </header>
    <div class={flush ? undefined : 'panel-body'}>
      <PanelTitle.Provider value={title}>{children}</PanelTitle.Provider>
    </div>
  </section>
);

/** Says why there is nothing to show, and what to do about it. */
export const Empty = (props: { title: string; children?: Children; action?: Children }) => (
  <div class="empty">
    <strong>{props.title}</strong>
    {props.children && <p>{props.children}</p>}
    {props.action}
  </div>
);

export const Notice = (props: { tone: Tone; role?: 'alert' | 'status'; children: Children }) => (
  <div class={`notice ${props.tone}`} role={props.role}>
    <Shape tone={props.tone} />
    <div>{props.children}</div>
  </div>
);

/** An AWS error keeps its name, which programs see too. Keyspan's own names are left out. */
export function formatError({ code, message }: ApiError): string {
  const given = message === '' || message === code ? 'The request was refused.' : message;
  const text = code === 'ValidationException' ? given.replace(/^[A-Z]\w+: /, '') : given;
  const capitalized = text.replace(
    /^(?:an?|no|the|there|this) /,
    (word) => word.charAt(0).toUpperCase() + word.slice(1),
  );
  const isInternal = /^(?:Keyspan|Hsm|Vault|Store|Validation|InternalFailure)/.test(code);
  return isInternal ? capitalized : `${capitalized} (${code})`;
}

/** Shows nothing without an error. */
export const ErrorNotice = ({ error }: { error: ApiError | undefined }) =>
  error ? (
    <Notice tone="bad" role="alert">
      {formatError(error)}
    </Notice>
  ) : null;

/** A list of names and values. Those without a value are left out. */
export const Details = ({ items }: { items: readonly (readonly [string, Children])[] }) => (
  <dl class="details">
    {items
      .filter(([, value]) => value !== undefined && value !== '' && value !== false)
      .map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
);

/** Links to the views of one page. */
export const Tabs = (props: {
  label: string;
  tabs: readonly (readonly [title: string, href: string, isCurrent: boolean])[];
}) => (
  <nav class="tabs" aria-label={props.label}>
    {props.tabs.map(([title, href, isCurrent]) => (
      <a key={href} href={href} aria-current={isCurrent ? 'true' : undefined}>
        {title}
      </a>
    ))}
  </nav>
);

export const CodeBlock = ({ label, text }: { label: string; text: string }) => (
  // it may scroll, so the keyboard must be able to reach it
  <pre class="code" tabIndex={0} role="group" aria-label={label}>
    {text}
  </pre>
);
