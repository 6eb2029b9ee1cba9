import { Anchor } from "lucide-react";
import type { Metadata } from "next";
import Link from "next/link";
import { notFound } from "next/navigation";
import type { ReactNode } from "react";
import { isStandalone, operatorReturnPath } from "../../../../lib/server/site.ts";
import { SignInForm } from "./sign-in-form.tsx";

export const metadata: Metadata = { title: "Sign in" };

interface Props {
  readonly searchParams: Promise<{ readonly next?: string | string[] }>;
}

export default async function SignInPage({ searchParams }: Props): Promise<ReactNode> {
  const { next } = await searchParams;
  if (!isStandalone(process.env)) notFound();
  return (
    <main id="main" className="mx-auto flex min-h-dvh max-w-md flex-col justify-center gap-6 px-4 py-12">
      <Link href="/" prefetch={false} className="flex items-center gap-2 font-semibold tracking-tight">
        <Anchor aria-hidden className="size-5 text-accent" />
        Holdfast
      </Link>
      <div className="flex flex-col gap-5 rounded-xl border border-line bg-card p-6 shadow-xs">
        <h1 className="text-xl font-semibold tracking-tight">Sign in to the dashboard</h1>
        <SignInForm next={operatorReturnPath(next)} />
      </div>
    </main>
  );
}
