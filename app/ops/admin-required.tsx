import { Lock } from "lucide-react";
import type { ReactNode } from "react";
import { ScreenHeader } from "../components/ui/panel.tsx";
import { EmptyState } from "../components/ui/states.tsx";

/** Takes the place of a screen that a read-only operator cannot open. */
export function AdminRequired({ title }: { title: string }): ReactNode {
  return (
    <>
      <ScreenHeader title={title} />
      <EmptyState icon={Lock} title="This screen needs the admin role">
        Ask an admin, or sign in with an admin&apos;s operator key.
      </EmptyState>
    </>
  );
}
