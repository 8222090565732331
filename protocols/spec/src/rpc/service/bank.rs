//! A bank account service.

use core::fmt;

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sim_core::kernel::text::Text;
use sim_core::kernel::time::LocalTime;

use super::Service;

/// A bank that rejects overdrafts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bank;

/// A request to the [`Bank`] service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum BankRequest {
    /// Deposits an amount into an account.
    Deposit(Text, u64),
    /// Withdraws an amount from an account.
    Withdraw(Text, u64),
    /// Transfers an amount from the first account to the second.
    Transfer(Text, Text, u64),
    /// Reads the balance of an account.
    Balance(Text),
}

impl fmt::Display for BankRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Deposit(account, amount) => write!(f, "Deposit({account}, {amount})"),
            Self::Withdraw(account, amount) => write!(f, "Withdraw({account}, {amount})"),
            Self::Transfer(from, to, amount) => write!(f, "Transfer({from}, {to}, {amount})"),
            Self::Balance(account) => write!(f, "Balance({account})"),
        }
    }
}

/// A reply from the [`Bank`] service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum BankReply {
    /// The balance after the request. For a transfer, this is the balance of the source account.
    Balance(u64),
    /// The request was rejected for insufficient funds. Contains the unchanged balance.
    InsufficientFunds(u64),
}

impl fmt::Display for BankReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Balance(amount) => write!(f, "Balance({amount})"),
            Self::InsufficientFunds(amount) => write!(f, "InsufficientFunds({amount})"),
        }
    }
}

impl Service for Bank {
    type Request = BankRequest;
    type Reply = BankReply;
    type State = BTreeMap<Text, u64>;

    fn apply(state: &mut Self::State, request: &BankRequest, _: LocalTime) -> BankReply {
        let balance_of = |state: &Self::State, account| state.get(account).copied().unwrap_or(0);
        let (from, amount, to) = match request {
            BankRequest::Balance(account) => return BankReply::Balance(balance_of(state, account)),
            BankRequest::Deposit(to, amount) => (None, *amount, Some(to)),
            BankRequest::Withdraw(from, amount) => (Some(from), *amount, None),
            BankRequest::Transfer(from, to, amount) => (Some(from), *amount, Some(to)),
        };
        if let Some(from) = from {
            let balance = balance_of(state, from);
            let Some(remaining) = balance.checked_sub(amount) else {
                return BankReply::InsufficientFunds(balance);
            };
            state.insert(from.clone(), remaining);
        }
        if let Some(to) = to {
            let balance = balance_of(state, to);
            state.insert(to.clone(), balance.saturating_add(amount));
        }
        BankReply::Balance(from.or(to).map_or(0, |account| balance_of(state, account)))
    }

    fn is_read_only(request: &BankRequest) -> bool {
        matches!(request, BankRequest::Balance(_))
    }

    fn took_effect(_: &BankRequest, reply: &BankReply) -> bool {
        !matches!(reply, BankReply::InsufficientFunds(_))
    }
}
