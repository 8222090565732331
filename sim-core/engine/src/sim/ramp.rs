//! A request rate that ramps linearly up or down, as in a load test.
//!
//! The ramp works by rescaling time. Requests arrive at a constant rate in *operational time*,
//! which runs faster or slower than virtual time. A Poisson process therefore becomes a
//! nonhomogeneous Poisson process.

use kernel::time::SimDuration;

/// A linear change of the request rate. The rate stays constant after the ramp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ramp {
    /// Final rate, in thousandths of the initial rate.
    pub permille: u32,
    /// Duration of the ramp. Must be greater than zero.
    pub duration: SimDuration,
}

impl Ramp {
    /// Returns the time of the next request, given the time `last` of the previous request. Both
    /// are in nanoseconds since the start of the load. `gap` is the interarrival time without the
    /// ramp.
    pub(super) fn next_arrival(&self, last: u64, gap: SimDuration) -> u64 {
        let next =
            self.to_virtual_time(self.to_operational_time(to_f64(last)) + to_f64(gap.as_nanos()));
        // Time must advance, however high the rate is.
        next.max(last.saturating_add(u64::from(gap > SimDuration::ZERO)))
    }

    /// Returns the ratio of the final rate to the initial rate, and the duration of the ramp in
    /// nanoseconds.
    fn factor_and_duration(&self) -> (f64, f64) {
        let factor = f64::from(self.permille) / 1e3;
        (factor, to_f64(self.duration.as_nanos()))
    }

    /// Converts virtual time to operational time by integrating the relative rate, which goes from
    /// 1 to the final factor.
    fn to_operational_time(self, time: f64) -> f64 {
        let (factor, duration) = self.factor_and_duration();
        let time_in_ramp = time.min(duration);
        time_in_ramp
            + (factor - 1.0) * time_in_ramp * time_in_ramp / (2.0 * duration)
            + (time - time_in_ramp) * factor
    }

    /// Converts operational time to virtual time in nanoseconds. Returns `u64::MAX` if the rate
    /// drops to zero before `operational` is reached.
    fn to_virtual_time(self, operational: f64) -> u64 {
        let (factor, duration) = self.factor_and_duration();
        let ramp_end = duration * (1.0 + factor) / 2.0;
        let time = if operational <= ramp_end {
            // Invert the integral. This form of the quadratic formula stays numerically stable when
            // the rate barely changes.
            let discriminant = 1.0 + 2.0 * (factor - 1.0) * operational / duration;
            2.0 * operational / (1.0 + discriminant.max(0.0).sqrt())
        } else {
            duration + (operational - ramp_end) / factor
        };
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the cast saturates at u64::MAX, which means never"
        )]
        let nanos = time.round() as u64;
        nanos
    }
}

#[expect(clippy::cast_precision_loss, reason = "the error is half a nanosecond per hundred days")]
const fn to_f64(ns: u64) -> f64 {
    ns as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// Returns the arrival times in the first `seconds` for a base period of 10 ms.
    fn requests(permille: u32, seconds: u64) -> Vec<u64> {
        let duration = SimDuration::from_millis(10_000);
        let ramp = Ramp { permille, duration };
        let next = |last: &u64| Some(ramp.next_arrival(*last, SimDuration::from_millis(10)));
        let arrivals = std::iter::successors(Some(0), next);
        arrivals.take_while(|at| *at < seconds * SECOND).collect()
    }

    fn count_between(arrivals: &[u64], from: u64, to: u64) -> usize {
        let seconds = from * SECOND..to * SECOND;
        arrivals.iter().filter(|at| seconds.contains(at)).count()
    }

    /// The rate grows from 100 to 900 requests per second (500 on average) and then stays at 900.
    #[test]
    fn rate_grows_linearly_then_stays_constant() {
        let arrivals = requests(9_000, 12);
        assert!(count_between(&arrivals, 0, 10).abs_diff(5_000) <= 1);
        assert!(count_between(&arrivals, 0, 1).abs_diff(140) <= 1);
        assert!(count_between(&arrivals, 9, 10).abs_diff(860) <= 1);
        assert!(count_between(&arrivals, 11, 12).abs_diff(900) <= 1);
    }

    #[test]
    fn ramp_down_to_zero_stops_requests() {
        let arrivals = requests(0, 100);
        assert!(count_between(&arrivals, 0, 10).abs_diff(500) <= 1);
        assert_eq!(count_between(&arrivals, 10, 100), 0);
    }

    #[test]
    fn flat_ramp_keeps_the_period() {
        let arrivals = requests(1_000, 20);
        assert!((0..).step_by(10_000_000).zip(&arrivals).all(|(at, it)| at == *it));
        assert_eq!(arrivals.len(), 2_000);
    }
}
