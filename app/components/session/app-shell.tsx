import { Anchor, BookOpen } from "lucide-react";
import Link from "next/link";
import type { ReactNode } from "react";
import { buttonClass } from "../ui/button.tsx";
import { ConnectionState } from "./connection-state.tsx";
import type { MenuSection } from "./menus.ts";
import { SectionLink, SectionTabs } from "./nav-links.tsx";
import { SignOut } from "./sign-out.tsx";
import { SignedInUser } from "./signed-in-user.tsx";
import { ThemeSwitch } from "../ui/theme-switch.tsx";
import { Toasts } from "../ui/toast.tsx";

/** The layout of every signed-in screen. The navigation is a sidebar, or two rows at the top on a phone. */
export function AppShell(props: {
  name: string;
  email: string | null;
  /** Whether the user can open both the customer app and the operator dashboard. */
  hasBothAreas: boolean;
  current: "app" | "ops";
  sections: readonly MenuSection[];
  /** What follows a menu item's name, by that name. */
  badges?: Readonly<Record<string, ReactNode>>;
  children: ReactNode;
}) {
  return (
    <Toasts>
      <div className="min-h-dvh lg:grid lg:grid-cols-[15rem_minmax(0,1fr)] print:block">
        <header className="flex flex-col border-b border-line bg-card lg:sticky lg:top-0 lg:h-dvh lg:border-r lg:border-b-0 print:hidden">
          <div className="flex items-center justify-between gap-1 px-4 pt-3 lg:px-5 lg:pt-5">
            {/* Links between /app and /ops are plain `<a>` elements, because each area may redirect to a sign-in. */}
            <a href={`/${props.current}`} className="flex items-center gap-2 font-semibold tracking-tight">
              <Anchor aria-hidden className="size-5 text-accent" />
              Holdfast
            </a>
            <div className="flex items-center gap-1 lg:hidden">
              <Areas {...props} />
              <DocsLink />
              <ThemeSwitch />
              <SignOut />
            </div>
          </div>
          <nav aria-label="Sections" className="relative mt-2 lg:mt-6 lg:flex-1 lg:overflow-y-auto">
            <ul className="grid grid-cols-4 gap-0.5 px-3 pb-2 md:grid-cols-8 lg:grid-cols-1 lg:pt-1">
              {props.sections.map(({ name, icon: Icon, pages }) => (
                <li key={name}>
                  <SectionLink pages={pages}>
                    <Icon aria-hidden className="size-4 max-lg:hidden" />
                    {name}
                    {props.badges?.[name]}
                  </SectionLink>
                </li>
              ))}
            </ul>
          </nav>
          <div className="hidden flex-col gap-3 border-t border-line p-4 lg:flex">
            <Areas {...props} />
            {/* The name has its own line, because only ten letters would fit beside the buttons. */}
            <SignedInUser name={props.name} email={props.email} />
            <div className="-ml-2.5 flex items-center gap-1">
              <DocsLink />
              <ThemeSwitch />
              <SignOut />
            </div>
          </div>
        </header>
        <div className="min-w-0 pb-(--toasts)">
          <ConnectionState />
          {props.sections.map(({ name, pages }) => (
            <SectionTabs key={name} pages={pages} />
          ))}
          <main
            id="main"
            className="mx-auto flex max-w-6xl flex-col gap-6 px-4 py-6 sm:px-8 sm:py-8 print:p-0"
          >
            {props.children}
          </main>
        </div>
      </div>
    </Toasts>
  );
}

function Areas({ hasBothAreas, current }: { hasBothAreas: boolean; current: "app" | "ops" }) {
  if (!hasBothAreas) return null;
  const [href, text] = current === "app" ? ["/ops", "Dashboard"] : ["/app", "Customer app"];
  return (
    <a href={href} className={buttonClass("secondary", "sm")}>
      {text}
    </a>
  );
}

/** A link to the docs, hidden on phones that are too narrow for it. */
function DocsLink() {
  return (
    <span className="max-[24rem]:hidden">
      <Link
        href="/docs"
        prefetch={false}
        aria-label="Docs"
        title="Docs"
        className={buttonClass("ghost", "sm")}
      >
        <BookOpen aria-hidden className="size-4" />
      </Link>
    </span>
  );
}
