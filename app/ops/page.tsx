import { redirect } from "next/navigation";

export default function OverviewPage(): never {
  redirect("/ops/health");
}
