"use client";

import {
  Activity,
  BellRing,
  Boxes,
  CreditCard,
  FileClock,
  FlaskConical,
  Gauge,
  Inbox,
  KeyRound,
  Link2,
  type LucideIcon,
  MessagesSquare,
  Play,
  ReceiptText,
  Scale,
  Settings,
  Shuffle,
  Stamp,
  UserRound,
  Users,
  Workflow,
  Zap,
} from "lucide-react";
import Link from "next/link";
import { usePathname } from "next/navigation";
import { useEffect, useRef } from "react";

/** Icons by name: the sections come from the server, which cannot hand over components. */
const ICONS = {
  activity: Activity,
  bell: BellRing,
  calls: MessagesSquare,
  card: CreditCard,
  events: Workflow,
  faults: Zap,
  gauge: Gauge,
  inbox: Inbox,
  key: KeyRound,
  lab: FlaskConical,
  link: Link2,
  log: FileClock,
  models: Boxes,
  play: Play,
  receipt: ReceiptText,
  review: Stamp,
  scale: Scale,
  settings: Settings,
  shuffle: Shuffle,
  user: UserRound,
  users: Users,
} as const satisfies Record<string, LucideIcon>;

export interface NavSection {
  readonly href: string;
  readonly name: string;
  readonly icon: keyof typeof ICONS;
  /** The heading above this section and the following ones of the same group. */
  readonly group?: string;
}

export function NavLinks({ sections }: { sections: readonly NavSection[] }) {
  const path = usePathname();
  // The section of a screen below it is the longest that its address begins with.
  const current = sections
    .filter(({ href }) => path === href || path.startsWith(`${href}/`))
    .reduce((longest, { href }) => (href.length > longest.length ? href : longest), "");
  const list = useRef<HTMLUListElement>(null);
  // On a phone the strip may be wider than the screen: where one is has to be in sight. The strip alone is scrolled:
  // where something is scrolled into view, browsers go on with the Tab key from there, past the link to the content.
  useEffect(() => {
    const strip = list.current;
    const link = strip?.querySelector(`[href="${current}"]`);
    if (!strip || !link) return undefined;
    // Runs at once, and again when the window is resized or the phone is turned.
    const sized = new ResizeObserver(() => {
      const [outer, inner] = [strip.getBoundingClientRect(), link.getBoundingClientRect()];
      strip.scrollLeft += inner.left + inner.width / 2 - (outer.left + outer.width / 2);
    });
    sized.observe(strip);
    return () => sized.disconnect();
  }, [current]);
  return (
    <ul ref={list} className="flex gap-1 overflow-x-auto px-3 pb-2 lg:flex-col lg:gap-0.5">
      {sections.map(({ href, name, icon, group }, index) => {
        const Icon = ICONS[icon];
        return (
          <li key={href} className="shrink-0">
            {group !== sections[index - 1]?.group && (
              <p
                className={`hidden px-2.5 pb-1 text-xs font-medium text-muted lg:block ${index > 0 ? "pt-3" : ""}`}
              >
                {group}
              </p>
            )}
            <Link
              href={href}
              prefetch={false}
              aria-current={href === current ? "page" : undefined}
              className="flex h-9 items-center gap-2.5 rounded-md px-2.5 text-sm text-ink/80 lg:h-8 hover:bg-sunken hover:text-ink aria-[current=page]:bg-accent-soft aria-[current=page]:font-medium aria-[current=page]:text-accent"
            >
              <Icon aria-hidden className="size-4" />
              {name}
            </Link>
          </li>
        );
      })}
    </ul>
  );
}
