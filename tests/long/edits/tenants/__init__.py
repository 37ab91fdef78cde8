"""After any sequence of edits by tenants and the platform, an agent must equal a fresh agent."""
