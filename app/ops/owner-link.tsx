import Link from "next/link";
import { linkClass } from "../components/ui/button.tsx";

/** A link to the account that a row belongs to. Shows `none` if the row has no account. */
export function OwnerLink({
  account,
  none = "No account",
  tab,
  statement,
}: {
  account: { readonly id: string; readonly name: string } | null;
  none?: string;
  tab?: string;
  /** The cycle whose statement the link opens. */
  statement?: string;
}) {
  if (account === null) return <span className="text-muted">{none}</span>;
  const query = new URLSearchParams({
    ...(tab && { tab }),
    ...(statement && { tab: "statement", statement }),
  });
  return (
    <Link
      href={`/ops/accounts/${account.id}${query.size === 0 ? "" : `?${query}`}`}
      prefetch={false}
      className={`${linkClass} block max-w-48 truncate`}
      title={account.name}
    >
      {account.name}
    </Link>
  );
}
