"use client";

import { useRouter } from "next/navigation";
import { type ReactNode, useState } from "react";
import type { Message } from "../lib/chat";

export function Chat(): ReactNode {
  const router = useRouter();
  const [messages, setMessages] = useState<Message[]>([]);
  const [draft, setDraft] = useState("");
  const [refusal, setRefusal] = useState({ text: "", isDebt: false });
  const [status, setStatus] = useState<"ready" | "busy" | "refused" | "failed">("ready");

  async function send(): Promise<typeof status> {
    const sent: Message[] = [...messages, { role: "user", content: draft }];
    const response = await fetch("/api/chat", { method: "POST", body: JSON.stringify(sent) });
    if (response.status === 402) {
      setRefusal({
        text: await response.text(),
        isDebt: response.headers.get("refusal-code") === "payment_overdue",
      });
      return "refused";
    }
    if (!response.ok || response.body === null) return "failed";
    setDraft("");
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let content = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      content += chunk.value;
      setMessages([...sent, { role: "assistant", content }]);
    }
    router.refresh();
    return "ready";
  }

  return (
    <>
      <div role="log">
        {messages.map(({ role, content }, index) => (
          <p key={index} className={role}>
            {content}
          </p>
        ))}
      </div>
      {status === "refused" && (
        <p role="alert">
          {refusal.text} <a href="/billing">{refusal.isDebt ? "Pay it" : "Upgrade"} to continue</a>
        </p>
      )}
      {status === "failed" && <p role="alert">The answer failed. Try again.</p>}
      <form
        className="row"
        onSubmit={(event) => {
          event.preventDefault();
          setStatus("busy");
          send().then(setStatus, () => setStatus("failed"));
        }}
      >
        <input
          aria-label="Message"
          required
          value={draft}
          onChange={(event) => setDraft(event.target.value)}
        />
        <button disabled={status === "busy"}>Send</button>
      </form>
    </>
  );
}
