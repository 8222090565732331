//! A bank account service.

use alloc::collections::BTreeMap;

use base::linearizability::SequentialSpec;
use kernel::text::Text;
use kernel::time::LocalTime;
use macros::payload;

use super::Service;

/// A bank that rejects overdrafts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bank;

/// A request to the [`Bank`] service.
#[payload]
pub enum BankRequest {
    /// Deposits an amount into an account.
    #[display("Deposit({_0}, {_1})")]
    Deposit(Text, u64),
    /// Withdraws an amount from an account.
    #[display("Withdraw({_0}, {_1})")]
    Withdraw(Text, u64),
    /// Transfers an amount from the first account to the second.
    #[display("Transfer({_0}, {_1}, {_2})")]
    Transfer(Text, Text, u64),
    /// Reads the balance of an account.
    #[display("Balance({_0})")]
    Balance(Text),
}

/// A reply from the [`Bank`] service.
#[payload(Copy)]
pub enum BankReply {
    /// The balance after the request. For a transfer, this is the balance of the source account.
    #[display("Balance({_0})")]
    Balance(u64),
    /// The request was rejected for insufficient funds. Contains the unchanged balance.
    #[display("InsufficientFunds({_0})")]
    InsufficientFunds(u64),
}

impl SequentialSpec for Bank {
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

impl Service for Bank {}
