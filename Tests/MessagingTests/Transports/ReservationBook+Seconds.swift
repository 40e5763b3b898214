import Messaging

/// The book in plain seconds, for ranks that do no work outside the model.
extension ReservationBook {
    func reserve(at seconds: Double, from: Int, to: Int, bytes: Int) -> Double {
        var backlog = Backlog()
        return reserve(at: DueTime(seconds), from: from, to: to, bytes: bytes, &backlog).seconds
    }

    func acceptSeconds(from: Int, to: Int, at seconds: Double) -> Double {
        accept(from: from, to: to, at: seconds).seconds
    }

    func sendPortFree(of rank: Int) -> Double { sendPortFree(of: rank, after: DueTime(-1)).seconds }
}
