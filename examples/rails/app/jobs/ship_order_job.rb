class ShipOrderJob < ActiveJob::Base
  def perform(id)
    Order.update_counters(id, shipments: 1)
    Order.update(id, shipped_by: ENV["APP_VERSION"], shipped_at: Time.current)
    ActionCable.server.broadcast("shipments", {order: id})
    logger.info "shipped order #{id}"
  end
end
