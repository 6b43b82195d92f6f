class OrdersController < ActionController::Base
  skip_forgery_protection only: :create # so that curl can place an order

  def index
    @count = Order.count
  end

  def create
    order = Order.create!
    ShipOrderJob.perform_later(order.id)
    logger.info "placed order #{order.id}"
    head :ok
  end
end
