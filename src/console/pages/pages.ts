import type { ComponentType } from 'preact';

/** The headings of the navigation, in its order. */
export const GROUPS = ['HSMs', 'KMS', 'Applications', 'Installation'] as const;

export interface PageEntry {
  /** the page's address is `#/<path>` */
  readonly path: string;
  readonly title: string;
  readonly group: (typeof GROUPS)[number];
  /** an SVG path, drawn as an outline in a square of 16 units */
  readonly icon: string;
  /** a dynamic import, so that the browser fetches the page's code only when it is opened */
  readonly load: () => Promise<ComponentType>;
}

/** The pages, in their order within each group. The first is the start page. */
export const PAGES: readonly [PageEntry, ...PageEntry[]] = [
  {
    path: 'cluster',
    title: 'Cluster',
    group: 'HSMs',
    icon: 'M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5',
    load: async () => (await import('./cluster/cluster-page.js')).ClusterPage,
  },
  {
    path: 'initialization',
    title: 'Initialization',
    group: 'HSMs',
    icon: 'M2 4l1.2 1.2L5.5 3M2 9l1.2 1.2L5.5 8M8 4h6M8 9h6M8 13.5h6M3 13.5h1',
    load: async () => (await import('./initialization/initialization-page.js')).InitializationPage,
  },
  {
    path: 'users',
    title: 'HSM users',
    group: 'HSMs',
    icon: 'M10.8 5a2.8 2.8 0 1 1-5.6 0a2.8 2.8 0 0 1 5.6 0zM2.8 14a5.2 4 0 0 1 10.4 0',
    load: async () => (await import('./users/users-page.js')).UsersPage,
  },
  {
    path: 'backups',
    title: 'Backups',
    group: 'HSMs',
    icon: 'M1.8 2.5h12.4v3H1.8zM3 5.5v8h10v-8M6.5 8.5h3',
    load: async () => (await import('./backups/backups-page.js')).BackupsPage,
  },
  {
    path: 'review',
    title: 'Review',
    group: 'HSMs',
    icon: 'M12 7A5 5 0 1 1 2 7a5 5 0 0 1 10 0zM10.6 10.6L14 14M5 7l1.5 1.5L9 5.5',
    load: async () => (await import('./review/review-page.js')).ReviewPage,
  },
  {
    path: 'keys',
    title: 'Keys',
    group: 'KMS',
    icon: 'M8 11a3 3 0 1 1-6 0a3 3 0 0 1 6 0zM7.2 8.8L13.5 2.5M11.5 4.5l2 2',
    load: async () => (await import('./keys/keys-page.js')).KeysPage,
  },
  {
    path: 'access',
    title: 'Access',
    group: 'KMS',
    icon: 'M8 1.8l5.2 2v4c0 3-2.2 5.3-5.2 6.4c-3-1.1-5.2-3.4-5.2-6.4v-4zM6 8l1.5 1.5L10 6.5',
    load: async () => (await import('./access/access-page.js')).AccessPage,
  },
  {
    path: 'key-stores',
    title: 'Key stores',
    group: 'KMS',
    icon: 'M2 2.5h12v10H2zM4 12.5V14M12 12.5V14M10 7.5a2 2 0 1 1-4 0a2 2 0 0 1 4 0z',
    load: async () => (await import('./key-stores/key-stores-page.js')).KeyStoresPage,
  },
  {
    path: 'objects',
    title: 'S3 objects',
    group: 'KMS',
    icon: 'M13.5 4a5.5 2 0 1 1-11 0a5.5 2 0 0 1 11 0zM2.5 4L4 12.5a4 1.5 0 0 0 8 0L13.5 4',
    load: async () => (await import('./objects/objects-page.js')).ObjectsPage,
  },
  {
    path: 'connect',
    title: 'Connect',
    group: 'Applications',
    icon: 'M5.5 1.8V5M10.5 1.8V5M3.5 5h9v2.5a4.5 4 0 0 1-9 0zM8 11.5v2.7',
    load: async () => (await import('./connect/connect-page.js')).ConnectPage,
  },
  {
    path: 'tokens',
    title: 'Tokens',
    group: 'Applications',
    icon: 'M1.8 3.5h12.4v9H1.8zM4.3 6.3h3v3.4h-3zM9.8 6.8h2M9.8 9.2h2',
    load: async () => (await import('./tokens/tokens-page.js')).TokensPage,
  },
  {
    path: 'trace',
    title: 'PKCS #11 trace',
    group: 'Applications',
    icon: 'M1.5 8h3L6.3 3l3.4 10l1.8-5h3',
    load: async () => (await import('./trace/trace-page.js')).TracePage,
  },
  {
    path: 'report',
    title: 'Report',
    group: 'Applications',
    icon: 'M3 1.8h10v12.4H3zM5.5 8l1.8 1.8L10.5 6',
    load: async () => (await import('./report/report-page.js')).ReportPage,
  },
  {
    path: 'faults',
    title: 'Faults',
    group: 'Applications',
    icon: 'M9 1.5L3.5 9H8l-1 5.5L12.5 7H8z',
    load: async () => (await import('./faults/faults-page.js')).FaultsPage,
  },
  {
    path: 'audit',
    title: 'Audit log',
    group: 'Installation',
    icon: 'M3 1.8h10v12.4H3zM5.5 5h5M5.5 8h5M5.5 11h3',
    load: async () => (await import('./audit/audit-page.js')).AuditPage,
  },
  {
    path: 'clock',
    title: 'Clock',
    group: 'Installation',
    icon: 'M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0zM8 4.5V8l2.5 1.5',
    load: async () => (await import('./clock/clock-page.js')).ClockPage,
  },
];
