import { ArrowRight, FlaskConical, Link2, Scale, Shuffle } from "lucide-react";
import type { ReactNode } from "react";

const STOPS = [
  {
    href: "/ops/lab",
    icon: FlaskConical,
    name: "Concurrency Lab",
    about: "Five jobs overspend a plain limit check. The gate starts only two.",
  },
  {
    href: "/app/links",
    icon: Link2,
    name: "Short links",
    about: "A week of clicks, each billed once. One on /launch was refunded.",
  },
  {
    href: "/ops/reconciliation",
    icon: Scale,
    name: "Reconciliation",
    about: "Demo User’s meter had too many clicks. See how it was repaired.",
  },
  {
    href: "/ops/engine-room",
    icon: Shuffle,
    name: "Engine Room",
    about: "Late and duplicate billing events still grant credits once.",
  },
];

/** Links to the screens that show the gate, the ledger and the inbox. */
export function TourStops(): ReactNode {
  return (
    <ul aria-label="Tour stops" className="grid gap-4 sm:grid-cols-2 xl:grid-cols-4">
      {STOPS.map(({ href, icon: Icon, name, about }) => (
        <li key={href}>
          <a
            href={href}
            className="flex h-full flex-col gap-2 rounded-xl border border-line bg-card p-4 text-sm shadow-xs transition-colors hover:border-accent"
          >
            <span className="flex items-center gap-2 font-semibold">
              <Icon aria-hidden className="size-4 text-accent" />
              {name}
              <ArrowRight aria-hidden className="ml-auto size-4 text-muted" />
            </span>
            <span className="text-pretty text-muted">{about}</span>
          </a>
        </li>
      ))}
    </ul>
  );
}
