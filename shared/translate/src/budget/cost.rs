//! The two quantities that a budget limits. All arithmetic saturates.

/// What some configuration costs, or may cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Cost {
    /// The estimated bytes of xDS.
    pub(crate) bytes: u64,
    /// The estimated RE2 instructions of its regular expressions.
    pub(crate) regex: u64,
}

/// One of the quantities of a [`Cost`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantity {
    Bytes,
    Regex,
}

impl Cost {
    pub(crate) const ZERO: Self = Self::of_bytes(0);

    pub(crate) const fn of_bytes(bytes: u64) -> Self {
        Self { bytes, regex: 0 }
    }

    pub(crate) const fn get(self, quantity: Quantity) -> u64 {
        match quantity {
            Quantity::Bytes => self.bytes,
            Quantity::Regex => self.regex,
        }
    }

    /// Combines each quantity with that of `other`.
    pub(crate) fn combine(self, other: Self, operation: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            bytes: operation(self.bytes, other.bytes),
            regex: operation(self.regex, other.regex),
        }
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    pub(crate) fn minus(self, other: Self) -> Self {
        self.combine(other, u64::saturating_sub)
    }

    pub(crate) const fn times(self, count: usize) -> Self {
        Self {
            bytes: self.bytes.saturating_mul(count as u64),
            regex: self.regex.saturating_mul(count as u64),
        }
    }

    pub(crate) const fn divided_by<const PARTS: u64>(self) -> Self {
        Self {
            bytes: self.bytes / PARTS,
            regex: self.regex / PARTS,
        }
    }

    /// The first quantity that is above `limit`.
    pub(crate) const fn excess(self, limit: Self) -> Option<Quantity> {
        if self.bytes > limit.bytes {
            Some(Quantity::Bytes)
        } else if self.regex > limit.regex {
            Some(Quantity::Regex)
        } else {
            None
        }
    }

    pub(crate) const fn fits(self, limit: Self) -> bool {
        self.excess(limit).is_none()
    }

    /// One number to compare costs by, with the quantities weighted as in the default limits.
    pub(crate) const fn weight(self) -> u64 {
        self.bytes.saturating_add(self.regex.saturating_mul(32))
    }
}

impl Quantity {
    /// An amount with its unit, for a message.
    pub(crate) fn show(self, amount: u64) -> String {
        match self {
            Self::Bytes if amount >= 1 << 20 => format!("{:.2} MiB", amount as f64 / f64::from(1 << 20)),
            Self::Bytes => format!("{amount} bytes"),
            Self::Regex => format!("{amount} instructions"),
        }
    }

    /// What is counted, for a message.
    pub(crate) const fn noun(self) -> &'static str {
        match self {
            Self::Bytes => "Envoy configuration",
            Self::Regex => "regular expression programs",
        }
    }
}
