import type { Metadata } from "next";
import { notFound } from "next/navigation";
import type { ReactElement } from "react";
import { Toasts } from "../../../components/toast.tsx";
import { type Guide, readGuides } from "../guides.ts";
import { renderGuide } from "../markdown.tsx";

interface Props {
  params: Promise<{ name: string }>;
}

async function requireGuide({ params }: Props): Promise<Guide> {
  const { name } = await params;
  return readGuides().find((guide) => guide.name === name) ?? notFound();
}

export async function generateMetadata(props: Props): Promise<Metadata> {
  return { title: (await requireGuide(props)).title };
}

export default async function GuidePage(props: Props): Promise<ReactElement> {
  return (
    <Toasts>
      <article className="guide">{renderGuide(await requireGuide(props))}</article>
    </Toasts>
  );
}
