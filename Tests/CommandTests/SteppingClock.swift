import Platform

/// A clock that advances by `seconds` whenever it is read, and never otherwise.
func steppingClock(by seconds: Double) -> @Sendable () -> Double {
    let now = Locked(0.0)
    return {
        now.withLock {
            $0 += seconds
            return $0
        }
    }
}
