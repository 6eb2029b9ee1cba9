import type { Metadata } from "next";
import type { ReactNode } from "react";
import "./style.css";

export const metadata: Metadata = { title: "Next Chat" };

export default function Layout({ children }: { children: ReactNode }): ReactNode {
  return (
    <html lang="en">
      <body>
        <nav>
          <a href="/">Chat</a>
          <a href="/billing">Billing</a>
        </nav>
        <main>{children}</main>
      </body>
    </html>
  );
}
