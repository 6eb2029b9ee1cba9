import type { Metadata } from "next";
import { notFound } from "next/navigation";
import type { ReactElement } from "react";
import { Toasts } from "../../../components/ui/toast.tsx";
import { type Guide, readGuides } from "../guides.ts";
import { renderGuide } from "../markdown.tsx";
import { MovedHeading } from "./moved-heading.tsx";
import { PageHeadings } from "./page-headings.tsx";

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
  const guide = await requireGuide(props);
  return (
    <Toasts>
      <MovedHeading targets={guide.movedHeadings} />
      <div className="grid grid-cols-1 gap-x-10 gap-y-6 xl:grid-cols-[minmax(0,1fr)_12rem]">
        <PageHeadings guide={guide} />
        <article className="guide">{renderGuide(guide)}</article>
      </div>
    </Toasts>
  );
}
